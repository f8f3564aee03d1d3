#!/usr/bin/env node
import { start } from './start.ts';

// kubectl runs this program for Tab completion. It cannot be a symlink to the main program: some package managers use
// wrapper scripts that hide the link's name, and pressing Tab would then execute the command.
void start('kubectl_complete-leasehold');
