import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { installed, needs } from '../../support/conditions.ts';
import { useDirectory } from '../../support/directory.ts';

const ROOT = join(import.meta.dirname, '../../..');
const directory = useDirectory();

needs(installed('bash')).test('the last lines of a failed CI run name the failed tests', () => {
  const logs = directory('logs');
  mkdirSync(logs);
  writeFileSync(
    directory('sum.test.js'),
    "test('adds', () => expect(1).toBe(2)); test('subtracts', () => expect(0).toBe(0));",
  );
  const script = `source .ci/steps.sh
    step silent false
    step tests node_modules/.bin/vitest run --globals --root "$1"
    step last true
    summarize`;
  const { status, stdout } = spawnSync(
    'bash',
    ['-euo', 'pipefail', '-c', script, '', directory('')],
    {
      cwd: ROOT,
      env: { PATH: process.env.PATH, FORCE_COLOR: '1', logs },
      encoding: 'utf8',
    },
  );
  expect(status).toBe(1);
  expect(stdout.trimEnd().split('\n').slice(-4)).toEqual([
    expect.stringMatching(/^last +\d+:\d\d$/),
    ' FAIL  sum.test.js > adds',
    expect.stringContaining('expected 1 to be 2'),
    `FAILED: silent tests. The logs are in ${logs}`,
  ]);
});

test('--exclude also applies to a project that has exclusions of its own', () => {
  const args = ['list', '--filesOnly', '--project=cluster', 'guard/reinstall', 'guard/released'];
  const files = execFileSync(
    'node_modules/.bin/vitest',
    [...args, '--exclude', '**/reinstall.test.ts'],
    {
      cwd: ROOT,
      encoding: 'utf8',
    },
  );
  expect(files.trim()).toBe('[cluster] test/cluster/guard/released.test.ts');
});
