import { expect, test } from 'vitest';
import { leasePath } from '../../../harness/cluster/helpers.ts';
import { useFixture } from '../../support/fixture.ts';

const fixture = useFixture();

/** Creates a lock whose holder's session was deleted with its Pod. */
async function orphanedLock(name: string, ttlSeconds: number): Promise<void> {
  const { cluster, namespace } = fixture();
  const entry = `v=1 session=gone-00000000 uid=00000000-0000-0000-0000-000000000000 ttl=${ttlSeconds} mode=exclusive`;
  await cluster.expect('POST', leasePath(namespace), {
    apiVersion: 'coordination.k8s.io/v1',
    kind: 'Lease',
    metadata: {
      name,
      labels: { 'leasehold.dev/role': 'lock' },
      annotations: { 'holder.leasehold.dev/0a-1': entry },
    },
  });
}

test('exec --timeout names a dead holder, and frees its lock for the next run', async () => {
  await orphanedLock('nightly', 3);
  const first = await fixture().run('exec', 'nightly', '--timeout', '200ms', '--', 'echo', 'ran');
  expect(first).toMatchObject({ code: 76, output: '' });
  expect(first.errors).toContain('the holder of lock nightly seems dead');
  expect(await fixture().lease('nightly')).toBeUndefined();
});

test('SIGTERM ends the wait of exec for a dead holder, and the exit code still reports the timeout', async () => {
  await orphanedLock('slow', 800);
  const program = fixture().start('exec', 'slow', '--timeout', '200ms', '--', 'echo', 'ran');
  await program.printedToStderr(/was not granted within 200 ms/);
  await program.printedToStderr(/staying for \d+ s/);
  expect(await program.end('SIGTERM')).toMatchObject({ code: 76, signal: null, output: '' });
  expect(await fixture().lease('slow')).toBeDefined();
});
