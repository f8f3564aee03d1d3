/** The demo has real TTLs of 2 and 3 s. Without spare CPU its workers lose their sessions, and its faults never start. */
import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { beforeEach, describe, expect, it } from 'vitest';
import { openCluster } from '../../../src/kube/cluster.ts';
import { Program, childrenOf, eventually, isAlive } from '../../../harness/process/program.ts';
import { AS_ON_WINDOWS } from '../../support/windows.ts';
import { expectNoLeftovers } from './leftovers.ts';

const RUN = fileURLToPath(new URL('../../../demo/run.ts', import.meta.url));
/**
 * Arguments that make the demo run longer than any test. Each test stops the demo once it has seen the expected output.
 */
const LONG_RUN_ARGS = ['--seconds', '3600', '--seed', '7'];

let directory: string;
let started: Program[];

beforeEach(async () => {
  started = [];
  directory = await mkdtemp(join(tmpdir(), 'leasehold-demo-test-'));
  return async () => {
    // Kill the processes that a failed test has left, so that they do not affect the next test.
    for (const { child } of started) child.kill('SIGKILL');
    await Promise.all(started.map(({ finished }) => finished));
    await rm(directory, { recursive: true, force: true });
  };
});

function start(...words: readonly string[]): Program {
  const demo = Program.spawn(process.execPath, [RUN, ...words], { TMPDIR: directory });
  started.push(demo);
  return demo;
}

async function portOf(program: Program): Promise<number> {
  const [, port] = await program.printed(/API server at https:\/\/127\.0\.0\.1:(\d+)/);
  return Number(port);
}

describe('npm run demo', () => {
  it('shows crashes, a freeze, a rejected write and Pods that take turns, without overlapping holders', async () => {
    const demo = start(...LONG_RUN_ARGS);
    const [, killed] = await demo.printed(/(worker-\d+) is killed \(SIGKILL\) while it holds/);
    await demo.printed(
      new RegExp(`RECOVERED in .*: the lock of ${String(killed)} goes to worker-`),
    );
    const [, frozen] = await demo.printed(/(worker-\d+) is frozen \(SIGSTOP\)/);
    await demo.printed(new RegExp(`REFUSED: the write of ${String(frozen)},`));
    await demo.printed(/RECOVERED in .*: the leadership of worker-\d+ goes to worker-/);
    await demo.printed(/lock-server-\d+ is killed \(SIGKILL\)/);
    await demo.printed(/RECOVERED in .*: all orders can be locked/);
    await demo.printed(/Pod backup-3 runs/);
    const { code, output, errors } = await demo.end('SIGINT');
    const runs = [...output.matchAll(/Pod backup-(\d+) runs, fence (\d+)/g)];
    expect(runs.map(([, pod]) => Number(pod))).toEqual(runs.map((_, index) => index + 1));
    const fences = runs.map(([, , fence = '']) => BigInt(fence));
    expect(fences.slice(1).every((fence, index) => fence > (fences[index] ?? fence))).toBe(true);
    expect(output).toContain('the kubelet simulated');
    expect(errors).toBe('');
    expect(output).toMatch(/^ {2}[1-9]\d* handovers +median /m);
    expect(output).toMatch(/^ {2}[1-9]\d* crash(es)? +lock taken over after /m);
    expect(output).toMatch(/^ {2}[1-9]\d* refused /m);
    expect(output).toMatch(/^ {2}0 overlaps +of holders/m);
    expect(output).toMatch(/^ {2}0 overlaps +of Pods, in [1-9]\d* runs/m);
    expect(code).toBe(0);
  });

  it('on Windows, goes on to the next fault instead of a freeze', async () => {
    const environment = { TEMP: directory, ...AS_ON_WINDOWS };
    const demo = Program.spawn(process.execPath, [RUN, ...LONG_RUN_ARGS], environment);
    started.push(demo);
    // Wait for each stage, because on an overloaded machine they can outlast one poll together.
    await portOf(demo);
    await demo.printed(/worker-\d+ is killed \(SIGKILL\) while it holds/);
    await demo.printed(/RECOVERED in .*: the leadership of worker-\d+ goes to worker-/);
    // On other platforms, a freeze precedes this fault.
    await demo.printed(/lock-server-\d+ is killed \(SIGKILL\)/);
    const { code, output } = await demo.end('SIGINT');
    expect(output).not.toMatch(/is frozen|resumes/);
    expect(code).toBe(0);
  });

  it('exits when its time is up, and leaves no processes or files behind', async () => {
    const demo = start('--seconds', '2', '--seed', '1');
    const port = await portOf(demo);
    const { code, output, errors } = await demo.finished;
    expect({ code, errors }).toEqual({ code: 0, errors: '' });
    expect(output).toMatch(/0 overlaps/);
    await expectNoLeftovers(directory, [], port);
  });

  it.each([
    ['SIGHUP', 'while a worker is frozen', /is frozen \(SIGSTOP\)/, 1],
    ['SIGINT', 'twice, while a worker holds the lock', /holds the lock/, 2],
  ] as const)(
    'leaves no processes or files behind after %s %s',
    async (signal, _, moment, times) => {
      const demo = start(...LONG_RUN_ARGS);
      const port = await portOf(demo);
      await demo.printed(moment);
      const pids = childrenOf(demo.pid);
      // The child processes are the workers and a cleanup process. Check only a minimum count, because the demo may
      // have just killed a worker.
      expect(pids.length).toBeGreaterThanOrEqual(5);
      for (let time = 0; time < times; time += 1) demo.child.kill(signal);
      const { code, errors } = await demo.finished;
      expect({ code, errors }).toEqual({ code: 0, errors: '' });
      expect(pids.filter(isAlive)).toEqual([]);
      await expectNoLeftovers(directory, pids, port);
    },
  );

  it('shuts down cleanly on SIGINT during startup', async () => {
    const demo = start(...LONG_RUN_ARGS);
    await eventually('the first file', async () => (await readdir(directory)).length > 0);
    const caretaker = childrenOf(demo.pid);
    expect(await demo.end('SIGINT')).toMatchObject({ code: 0, errors: '' });
    await eventually('all processes to be gone', () => !caretaker.some(isAlive));
    expect(await readdir(directory)).toEqual([]);
  });

  it('replaces workers that another process has stopped, and cleans up after the demo itself is killed', async () => {
    const demo = start(...LONG_RUN_ARGS);
    const [, kubeconfig = ''] = await demo.printed(/--kubeconfig (\S+) get leases/);
    const port = await portOf(demo);
    // Stop the leader's Pod. The demo's own faults cannot interfere, because its first two faults never affect the
    // leader.
    const [, leader = ''] = await demo.printed(/(worker-\d+) leads/);
    const { transport, namespace } = await openCluster({ kubeconfig });
    await transport.request({
      method: 'DELETE',
      path: `/api/v1/namespaces/${namespace}/pods/${leader}`,
    });
    transport.close();
    await demo.printed(new RegExp(`${leader} exits gracefully`));
    const next = new RegExp(`(worker-\\d+) starts, pid (\\d+), for ${leader}\n`);
    const [, replaced = '', pid] = await demo.printed(next);
    process.kill(Number(pid), 'SIGKILL');
    await demo.printed(new RegExp(`worker-\\d+ starts, pid \\d+, for ${replaced}\n`));
    const pids = childrenOf(demo.pid);
    await demo.end('SIGKILL');
    await expectNoLeftovers(directory, pids, port);
  });

  it('exits when its stdout is closed', async () => {
    const demo = start(...LONG_RUN_ARGS);
    const port = await portOf(demo);
    await demo.printed(/holds the lock .* after worker-/);
    const pids = childrenOf(demo.pid);
    demo.child.stdout?.destroy();
    expect((await demo.finished).code).toBe(0);
    await expectNoLeftovers(directory, pids, port);
  });

  it('prints a one-line error if it cannot create its temporary directory', async () => {
    const environment = { TMPDIR: join(directory, 'missing') };
    const demo = Program.spawn(process.execPath, [RUN], environment);
    const { code, errors } = await demo.finished;
    expect(code).toBe(1);
    expect(errors).toMatch(/^the demo cannot make a directory for its files in .*missing\n$/);
  });

  it('prints help, and exits with 64 on invalid options', async () => {
    expect(await start('--help').finished).toMatchObject({ code: 0, errors: '' });
    const { code, errors } = await start('--seconds', 'soon').finished;
    expect(code).toBe(64);
    expect(errors).toMatch(/^--seconds must be a whole number from 1 to 3600, not soon\n/);
    expect((await start('--fast').finished).code).toBe(64);
  });
});
