import { join } from 'node:path';
import { expect, test } from 'vitest';
import { Program } from '../../../harness/process/program.ts';

function simulate(words: string, environment = {}) {
  const args = [join(import.meta.dirname, 'run.ts'), ...words.split(' ')];
  return Program.spawn(process.execPath, args, environment).finished;
}

test('fails if a limit ends the run before it has its operations', async () => {
  const { code, errors } = await simulate('--operations 1000000 --seeds 1');
  expect(code).toBe(2);
  expect(errors).toMatch(/^only \d+ of 1000000 lock operations ran/);
});

test('derives the first seed from the commit, and prints it', async () => {
  const commit = { LEASEHOLD_BUILD_COMMIT: '00000ffabcdef' };
  const { code, output } = await simulate('--seed commit --scenario locks --operations 1', commit);
  expect(code).toBe(0);
  expect(output).toMatch(/^first seed +255$/m);
});

test.each(['--workers 0', '--seeds 0', '--operations 1M'])(
  'rejects %s instead of passing without a run',
  async (words) => {
    const { code, errors } = await simulate(words);
    expect(code).toBe(2);
    expect(errors).toContain('must be a positive number');
  },
);
