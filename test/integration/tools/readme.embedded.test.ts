import { mkdir, symlink, writeFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { expect, test } from 'vitest';
import { codeBlockWith } from '../../../harness/docs/code-blocks.ts';
import { Program } from '../../../harness/process/program.ts';
import { buildIfChanged } from '../../support/built.ts';
import { useDirectory } from '../../support/directory.ts';

const directory = useDirectory();

/** Numbers the process ids in the order in which they appear. */
function withStablePids(text: string): string {
  const pids = [...new Set(text.match(/\d+/g))];
  return text.replaceAll(/\d+/g, (pid) => String(pids.indexOf(pid)));
}

test('two copies of the first program of the README take turns, as printed', async () => {
  await buildIfChanged();
  await mkdir(directory('node_modules/.bin'), { recursive: true });
  await symlink(resolve('.'), directory('node_modules/leasehold'));
  await symlink(resolve('dist/cli/main.js'), directory('node_modules/.bin/leasehold'));
  await writeFile(directory('app.mjs'), codeBlockWith('README.md', "lock('invoices')"));
  const [command = '', printed = ''] = codeBlockWith('README.md', 'dev --').split('\n...\n');

  const script = `cd "$0" && ${command.slice('$ '.length)}`;
  const finished = await Program.spawn('sh', ['-c', script, directory()], {}).finished;

  expect(finished).toMatchObject({ code: 0 });
  expect(withStablePids(finished.output)).toBe(withStablePids(printed));
});
