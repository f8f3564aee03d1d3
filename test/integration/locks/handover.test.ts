import { expect, it, onTestFinished } from 'vitest';
import { openCluster } from '../../../src/kube/cluster.ts';
import { leaseApi } from '../../../src/kube/lease/lease-api.ts';
import { handoverPatch } from '../../../src/protocol/handover-patch.ts';
import { microTime } from '../../../src/protocol/lease.ts';
import { parseRecord } from '../../../src/protocol/record.ts';
import { settle } from '../../../src/protocol/settle.ts';
import { client } from '../../../harness/cluster/helpers.ts';
import { useFixture } from '../../support/fixture.ts';

const fixture = useFixture();

/** Has the characters that JSON encoders escape in different ways. */
const metadata = { 'a&b': '<> \u2028\u2029"\\/~\b\f\n\0\x7f\u0085é😀\ud800\ufffd\\u003c' };

/** Starts a process that waits for the lock, and resolves when it is in the queue. */
async function waiter() {
  const waiting = await client(fixture().cluster, fixture().namespace);
  const granted = waiting.leasehold.lock('busy').acquire({ metadata });
  await waiting.event('waiting');
  return { leasehold: waiting.leasehold, granted };
}

// The library hides a rejected patch by falling back to a PUT, so this test sends the patch itself.
it('the API server applies a handover patch after a join, with any metadata, and only once', async () => {
  const { cluster, namespace } = fixture();
  const creator = await client(cluster, namespace);
  await creator.leasehold.lock('busy').acquire();
  const holder = await waiter();
  await creator.leasehold.close();
  const held = await holder.granted;
  const next = await waiter();
  const record = parseRecord(await fixture().mustLease('busy'));
  const last = await waiter();

  const settlement = settle(record, () => false, record.holders[0]?.id);
  const operations = handoverPatch(record, settlement, microTime(Date.now()));
  const { transport } = await openCluster({ kubeconfig: cluster.kubeconfigPath });
  onTestFinished(() => transport.close());
  const send = () => leaseApi(transport, namespace, 60_000).jsonPatch('busy', operations ?? []);
  expect(await send()).toMatchObject({ kind: 'done' });
  expect(await send()).toMatchObject({ kind: 'refused', status: 422 });

  const second = await next.granted;
  expect(second.fence).toBeGreaterThan(held.fence);
  await second.release();
  expect((await last.granted).fence).toBeGreaterThan(second.fence);
  await Promise.all([holder, next, last].map(({ leasehold }) => leasehold.close()));
});
