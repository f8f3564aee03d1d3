import { join } from 'node:path';
import { expect, test } from 'vitest';
import { Program } from '../../../../harness/process/program.ts';
import { mutantNamed } from '../mutants/rules/index.ts';
import { WorkingCopy } from '../mutants/trial.ts';

function explore(words: string) {
  const args = [join(import.meta.dirname, 'run.ts'), ...words.split(' ')];
  return Program.spawn(process.execPath, args, {}).finished;
}

test('a replay marks the deviation in its timeline', async () => {
  const { code, output } = await explore('mutex --replay 1:reset');
  expect(code).toBe(0);
  expect(output).toContain('a  * 1:reset (write: create a-');
});

test('continues after a failed program, and names all that failed', async () => {
  using copy = new WorkingCopy();
  const args = ['test/standalone/sim/explore/run.ts', 'mutex', 'timeout-0'];
  const constantFence = { ...mutantNamed('fence-of-the-version-read'), replace: "'1'" };
  const { status, output } = await copy.runNode(constantFence, args);
  expect(status).toBe(1);
  expect(output).toContain('failed programs: mutex, timeout-0');
});

test.each([
  ['mutx', 'choose from mutex'],
  ['--deviations 2 --workers 0', 'must be a positive integer'],
  ['mutex --replay reset', 'needs a schedule such as'],
  ['mutex --replay 9999:reset', 'this run has no deviation 9999:reset'],
])('rejects "%s" instead of passing without that run', async (words, message) => {
  const { code, output, errors } = await explore(words);
  expect(code).toBe(2);
  expect(output + errors).toContain(message);
});
