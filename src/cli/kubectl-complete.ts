#!/usr/bin/env node
import { start } from './start.ts';

// A separate entry point, not a symlink: some package managers start programs through wrapper scripts, which hide the
// link's name, so Tab would run the command.
void start('kubectl_complete-leasehold');
