import { join } from 'node:path';
import { expect, test } from 'vitest';
import { Program } from '../../../harness/process/program.ts';
import { mutantNamed } from './mutants/rules/index.ts';
import { WorkingCopy } from './mutants/trial.ts';

function simulate(words: string) {
  const args = [join(import.meta.dirname, 'run.ts'), ...words.split(' ')];
  return Program.spawn(process.execPath, args, {}).finished;
}

test('fails if a limit ends the run before it has its operations', async () => {
  const { code, errors } = await simulate('--operations 1000000 --seeds 1');
  expect(code).toBe(2);
  expect(errors).toMatch(/^only \d+ of 1000000 lock operations ran/);
});

test('prints the first seed', async () => {
  const { code, output } = await simulate('--seed 255 --scenario locks --operations 1');
  expect(code).toBe(0);
  expect(output).toMatch(/^first seed +255$/m);
});

test.each([
  ['--workers=1', ['1', '2', '3']],
  ['--workers=2', ['1', '2', '3']],
  ['--bail', ['1']],
])('with %s, a run in which every seed fails reports the seeds %j', async (flag, seeds) => {
  using copy = new WorkingCopy();
  const constantFence = { ...mutantNamed('fence-of-the-version-read'), replace: "'1'" };
  const args = ['test/standalone/sim/run.ts', '--scenario=locks', '--seeds=3', flag];
  const { status, output } = await copy.runNode(constantFence, args);
  expect(status).toBe(1);
  expect(output.match(/^INVARIANT /gm)).toHaveLength(seeds.length);
  expect(output.split('failed seeds')[1]?.match(/(?<=--seed )\d+/g)).toEqual(seeds);
});

test.each(['--workers 0', '--seeds 0', '--operations 1M'])(
  'rejects %s instead of passing without a run',
  async (words) => {
    const { code, errors } = await simulate(words);
    expect(code).toBe(2);
    expect(errors).toContain('must be a positive number');
  },
);
