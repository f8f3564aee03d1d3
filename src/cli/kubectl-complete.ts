#!/usr/bin/env node
import { start } from './start.ts';

// kubectl runs this program for Tab completion. A symlink to the main program would be unsafe, because some package
// managers use wrapper scripts that hide the link's name. The main program would then execute the command instead of
// completing it.
void start('kubectl_complete-leasehold');
