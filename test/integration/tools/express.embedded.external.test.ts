/** Runs the server of the Express guide as printed, in a project from `npm init`. */
import { execFileSync } from 'node:child_process';
import { symlink, writeFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { codeBlockWith } from '../../../harness/docs/code-blocks.ts';
import { freePort } from '../../../harness/process/ports.ts';
import { readPage } from '../../../harness/docs/tables.ts';
import { eventually, Program } from '../../../harness/process/program.ts';
import { needs, TERMINAL } from '../../support/conditions.ts';
import { useDirectory } from '../../support/directory.ts';
import { createProject } from './project.ts';

const GUIDE = 'docs/guides/express.md';
const BLOCKS = ['express()', 'function sendOpenInvoices', 'const openInvoices'];
const CTRL_C = '\u0003';

const directory = useDirectory();

needs(TERMINAL).describe('the server of the Express guide', () => {
  beforeAll(async () => {
    const [, command = '', file = ''] = /dev -- (node (\S+))`/.exec(readPage(GUIDE)) ?? [];
    await writeFile(directory(file), BLOCKS.map((text) => codeBlockWith(GUIDE, text)).join('\n'));
    await createProject(directory());
    execFileSync('npm', ['pkg', 'set', `scripts.dev=${command}`], { cwd: directory() });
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
