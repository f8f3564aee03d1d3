import { fileURLToPath } from 'node:url';
import { expect, onTestFinished, test } from 'vitest';
import { applicationKubeconfig } from '../../../harness/cluster/application.ts';
import { useFixture } from '../../support/fixture.ts';
import { Program } from '../../../harness/process/program.ts';
import { leftoverLeases } from '../../../harness/cluster/helpers.ts';

const APPLICATION = fileURLToPath(new URL('on-sigterm.ts', import.meta.url));
const fixture = useFixture();

/**
 * Starts the test application in a new namespace, and waits until the application holds its lock. Then sends SIGTERM to
 * the application.
 */
async function startAndSignal(
  ...more: string[]
): Promise<{ program: Program; leases: () => Promise<string[]> }> {
  const { cluster } = fixture();
  const namespace = await cluster.createNamespace();
  const environment = { KUBECONFIG: await applicationKubeconfig(cluster, namespace) };
  onTestFinished(() => cluster.deleteNamespace(namespace));
  const program = Program.spawn(process.execPath, [APPLICATION, namespace, ...more], environment);
  await program.printed(/works/);
  program.child.kill('SIGTERM');
  await program.printed(/stops: CLOSED/);
  return { program, leases: () => leftoverLeases(cluster, namespace) };
}

test('on SIGTERM, the client waits for running callbacks, releases all locks, and then terminates the process', async () => {
  const { program, leases } = await startAndSignal();
  expect(await leases()).toContain('work');
  program.child.stdin?.end();
  expect(await program.finished).toMatchObject({ code: null, signal: 'SIGTERM', errors: '' });
  expect(program.output).toMatch(/stopped\n$/);
  expect(await leases()).toEqual([]);
});

test(
  'an application with its own SIGTERM handler receives the signal once, and decides when to exit',
  { tags: 'long' },
  async () => {
    const { program, leases } = await startAndSignal('listens');
    program.child.stdin?.end();
    expect(await program.finished).toMatchObject({ code: 0, signal: null, errors: '' });
    expect(program.output.match(/heard/g)).toHaveLength(1);
    expect(program.output).toMatch(/stopped\nends by itself\n$/);
    expect(await leases()).toEqual([]);
  },
);

test.each([['signal-exit 3'], ['signal-exit 4'], ['signal-exit 3', 'signal-exit 4']])(
  'with %s loaded, SIGTERM still releases all locks and also runs the other exit handler',
  { tags: 'long' },
  async (...packages) => {
    const { program, leases } = await startAndSignal('stays', ...packages);
    expect(await leases()).toContain('work');
    program.child.stdin?.end();
    expect(await program.finished).toMatchObject({ code: null, signal: 'SIGTERM', errors: '' });
    expect(program.output).toMatch(/stopped\n(ends by itself\n)?(is told of the end\n)+$/);
    expect(await leases()).toEqual([]);
  },
);

test.each([[], ['signal-exit 3', 'signal-exit 4']])(
  'a second SIGTERM terminates the process immediately, without releasing its lock',
  { tags: 'long' },
  async (...packages) => {
    const { program, leases } = await startAndSignal(...packages);
    // Send the signal repeatedly. The client ignores a second SIGTERM that arrives within one second of the first.
    const resendTimer = setInterval(() => program.child.kill('SIGTERM'), 100);
    expect(await program.finished).toMatchObject({ code: null, signal: 'SIGTERM' });
    clearInterval(resendTimer);
    expect(program.output).not.toMatch(/stopped/);
    expect(await leases()).toContain('work');
  },
);
