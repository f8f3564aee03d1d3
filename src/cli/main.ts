#!/usr/bin/env node
import { basename } from 'node:path';
import { start } from './start.ts';

// Dispatch on the program name, because users may symlink the kubectl plugin names to this file.
void start(basename(process.argv[1] ?? ''));
