import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { Program } from '../../../harness/process/program.ts';
import { useSharedFixture } from '../../support/fixture.ts';

const fixture = useSharedFixture();

/** Reserves a lock and runs `leasehold ls`. Node's coverage report lists the files that the command has loaded. */
async function listWith(name: string): Promise<{ output: string; hasLoadedUnicode: boolean }> {
  const { directory, environment, namespace } = fixture();
  expect(await fixture().run('reserve', name, '--owner', 'alice')).toMatchObject({ code: 0 });
  const coverage = join(directory, name);
  const variables = { ...environment, NODE_V8_COVERAGE: coverage };
  const { output } = await Program.start(['ls', '--kind', 'lock', '-n', namespace], variables)
    .finished;
  const [file = ''] = await readdir(coverage);
  const report = await readFile(join(coverage, file), 'utf8');
  return { output, hasLoadedUnicode: /unicode-width\.[jt]s"/.test(report) };
}

test('ls aligns wide characters, and loads the Unicode patterns only for them', async () => {
  expect(await listWith('invoices')).toMatchObject({ hasLoadedUnicode: false });
  const { output, hasLoadedUnicode } = await listWith('請求書');
  expect(hasLoadedUnicode).toBe(true);
  expect(output).toMatch(/^invoices {2}\S/m);
  expect(output).toMatch(/^請求書 {4}\S/m);
});
