import { expect, onTestFinished, test } from 'vitest';
import type { Change } from '../../../src/inspect/views.ts';
import { microTime } from '../../../src/protocol/lease.ts';
import { ApiServer } from '../../../src/testing/index.ts';
import { useFixture } from '../../support/fixture.ts';
import { Program } from '../../../harness/process/program.ts';
import { freePort } from '../../../harness/process/ports.ts';
import { client } from '../../../harness/cluster/helpers.ts';

const fixture = useFixture();

/**
 * Starts `leasehold watch`, and waits until the command has listed the existing Leases. From then on, the command
 * reports every change.
 */
async function watching(...words: string[]): Promise<Program> {
  const program = fixture().start('watch', ...words);
  await program.printedToStderr(/watching/);
  return program;
}

test('watch prints the changes of a lock, and exits on SIGINT', async () => {
  const { cluster, namespace } = fixture();
  const program = await watching('watched', '-o', 'json');
  const one = await client(cluster, namespace, { identity: 'one' });
  const two = await client(cluster, namespace, { identity: 'two' });
  const held = await one.leasehold.lock('watched').acquire();
  const next = two.leasehold.lock('watched').acquire();
  await two.event('waiting');
  await held.release();
  await (await next).release();
  await one.leasehold.close();
  await two.leasehold.close();
  await program.printed(/"type":"released"[^]*"type":"released"/);
  const { signal, output } = await program.end('SIGINT');
  expect(signal).toBe('SIGINT');
  const changes = output
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as Change);
  expect(changes.map(({ type, process }) => `${type} ${process ?? ''}`)).toEqual([
    'acquired one',
    'waiting two',
    'released one',
    'granted two',
    'released two',
  ]);
  expect(changes[3]).toMatchObject({
    apiVersion: 'cli.leasehold.dev/v1',
    kind: 'Change',
    name: 'watched',
    session: expect.stringMatching(/^two-/) as string,
    from: expect.stringMatching(/^one-/) as string,
    waitedSeconds: expect.any(Number) as number,
  });
});

test('watch resumes after an API server restart without repeating changes', async () => {
  let server = await ApiServer.start({ port: await freePort() });
  onTestFinished(() => server.stop());
  const elect = (leader: string): void => {
    const now = microTime(Date.now());
    const metadata = { name: `of-${leader}`, namespace: 'default', uid: leader };
    const spec = { holderIdentity: leader, leaseDurationSeconds: 3_600, leaseTransitions: 0 };
    server.handler.store.put('leases', {
      apiVersion: 'coordination.k8s.io/v1',
      kind: 'Lease',
      metadata,
      spec: { ...spec, acquireTime: now, renewTime: now },
    });
  };
  const program = Program.start(['watch', '-o', 'json'], {
    KUBECONFIG: await fixture().file(server.kubeconfig()),
  });
  await program.printedToStderr(/watching namespace/);
  elect('before');
  await program.printed(/of-before/);
  const { port } = server;
  await server.stop();
  await program.printedToStderr(/the API server did not respond/);
  server = await ApiServer.start({ port, state: server.state() });
  elect('after');
  await program.printed(/of-after/);
  await program.printedToStderr(/watching again/);
  const { signal, output } = await program.end('SIGINT');
  expect(signal).toBe('SIGINT');
  const lines = output.trim().split('\n');
  expect(lines.map((line) => (JSON.parse(line) as Change).process)).toEqual(['before', 'after']);
});

test('watch exits when its stdout is closed', async () => {
  const program = await watching('broken-pipe');
  program.child.stdout?.destroy();
  const one = await client(fixture().cluster, fixture().namespace, { identity: 'one' });
  // The process notices the closed pipe only on its next write.
  while (program.child.exitCode === null) {
    await one.leasehold.lock('broken-pipe').run(() => Promise.resolve());
  }
  expect(await program.finished).toMatchObject({ code: 141 });
  await one.leasehold.close();
});
