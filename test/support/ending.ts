/** Kills leftover programs after each test file. Listed in vitest's `setupFiles`. */
import { afterAll } from 'vitest';
import { Program } from '../../harness/process/program.ts';

afterAll(() => {
  Program.endAll();
});
