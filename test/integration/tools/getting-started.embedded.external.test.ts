/** Runs the application of Getting started as printed, in a project from `npm init`. */
import { execFileSync } from 'node:child_process';
import { mkdir, symlink, writeFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { codeBlockWith } from '../../../harness/docs/code-blocks.ts';
import { freePort } from '../../../harness/process/ports.ts';
import { eventually, Program } from '../../../harness/process/program.ts';
import { buildIfChanged } from '../../support/built.ts';
import { needs, TERMINAL } from '../../support/conditions.ts';
import { useDirectory } from '../../support/directory.ts';

const GUIDE = 'docs/guides/getting-started.md';
const BLOCKS = ['function sendOpenInvoices', 'express()', 'const openInvoices'];
const CTRL_C = '\u0003';

const directory = useDirectory();

needs(TERMINAL).describe('the application of Getting started', () => {
  beforeAll(async () => {
    const [, command = '', file = ''] =
      /dev -- (node (\S+))/.exec(codeBlockWith(GUIDE, 'dev --')) ?? [];
    await writeFile(directory(file), BLOCKS.map((text) => codeBlockWith(GUIDE, text)).join('\n'));
    execFileSync('npm', ['init', '--yes'], { cwd: directory() });
    execFileSync('npm', ['pkg', 'set', `scripts.dev=${command}`], { cwd: directory() });
    await buildIfChanged();
    await mkdir(directory('node_modules'));
    await symlink(resolve('.'), directory('node_modules/leasehold'));
    await symlink(resolve('node_modules/express'), directory('node_modules/express'));
  });

  test('runs under leasehold dev -- npm run dev, and closes its client on Ctrl-C', async () => {
    const PORT = String(await freePort());
    const command = ['npm', '--prefix', directory(), 'run', 'dev'];
    const program = Program.startInTerminal(['dev', '--verbose', '--', ...command], { PORT });
    const post = () => fetch(`http://127.0.0.1:${PORT}/invoices`, { method: 'POST' });
    await eventually('the application', () => post().catch(() => undefined));
    expect(await (await post()).text()).toBe('sent\n');

    program.write(CTRL_C);
    const { output } = await program.finished;
    expect(output.match(/sending invoice/g)).toHaveLength(1);
    // The client deletes its session, so the API server has outlived the application.
    expect(output).toMatch(/\^C.*DELETE \S+\/leases\/\S+-[\da-f]{8}\S* 200/s);
  });
});
