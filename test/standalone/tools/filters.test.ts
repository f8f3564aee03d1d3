import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { FOLDERS } from '../../cluster/versions/suites.ts';
import { unmatchedFilters } from '../../support/filters.ts';

test('a filter without a test file is found among other filters and flags', () => {
  const known = ['lock-server', './test/standalone/tools/', `${import.meta.filename}:7`];
  const flags = ['-t', 'a title', '--exclude', '**/gone.test.ts'];
  expect(unmatchedFilters([...known, ...flags, 'standalone/gone'])).toEqual(['standalone/gone']);
});

test('npm test fails if one of its filters matches no file', { tags: 'long' }, () => {
  const run = join(import.meta.dirname, '../../run.ts');
  const { status, stderr } = spawnSync(process.execPath, [run, 'tools/shard', 'standalone/gone'], {
    encoding: 'utf8',
  });
  expect(stderr).toContain('No test file matches standalone/gone:');
  expect(status).toBe(1);
});

test('each folder of the suites of npm run versions has tests', () => {
  expect(unmatchedFilters(Object.values(FOLDERS).flat())).toEqual([]);
});
