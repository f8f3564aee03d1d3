import { mkdtemp, readFile, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { beforeEach, expect, it } from 'vitest';
import { Program, childrenOf } from '../../../harness/process/program.ts';
import { needs, TERMINAL } from '../../support/conditions.ts';
import { isOpen, expectNoLeftovers } from './leftovers.ts';

const RUN = fileURLToPath(new URL('../../../demo/run.ts', import.meta.url));

let directory: string;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'leasehold-demo-test-'));
  return () => rm(directory, { recursive: true, force: true });
});

/** Reads the port of the demo's API server from its kubeconfig. */
async function portInFiles(): Promise<number> {
  const files = await readdir(directory, { recursive: true });
  const kubeconfig = files.find((file) => file.endsWith('kubeconfig')) ?? '';
  const text = await readFile(join(directory, kubeconfig), 'utf8');
  return Number(/https:\/\/127\.0\.0\.1:(\d+)/.exec(text)?.[1]);
}

needs(TERMINAL).describe('npm run demo in a terminal', () => {
  it('switches to the alternate screen, and restores the terminal on exit', async () => {
    const environment = { TMPDIR: directory, NO_COLOR: '1' };
    const demo = Program.spawnInTerminal([RUN, '--seconds', '3600'], environment);
    await demo.printed(/HOLDS THE LOCK/);
    const port = await portInFiles();
    expect(await isOpen(port)).toBe(true);
    // `demo.pid` is the wrapper process that provides the pseudo-terminal. The demo is the wrapper's child, and the
    // workers are the demo's children.
    const pids = childrenOf(demo.pid).flatMap((pid) => [pid, ...childrenOf(pid)]);
    expect(pids.length).toBeGreaterThanOrEqual(6);
    demo.write('\u0003');
    const { code, output } = await demo.finished;
    expect(code).toBe(0);
    const [before = '', after = ''] = output.split('\u001b[?1049l');
    expect(before).toContain('\u001b[?1049h\u001b[?25l');
    expect(before).toContain('\u001b[?25h');
    expect(after).toMatch(/0 overlaps/);
    expect(after).not.toContain('\u001b');
    await expectNoLeftovers(directory, pids, port);
  });
});
