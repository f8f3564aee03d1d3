import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { Redlock } from '../../../src/adapters/redlock/index.ts';
import type { Duration } from '../../../src/index.ts';
import { openCluster } from '../../../src/kube/cluster.ts';
import { leaseApi } from '../../../src/kube/lease/lease-api.ts';
import { withField } from '../../../src/protocol/entry.ts';
import { entryPatch } from '../../../src/protocol/entry-patch.ts';
import { microTime } from '../../../src/protocol/lease.ts';
import { withUntil } from '../../../src/protocol/metadata.ts';
import { recordIn } from '../../../src/protocol/record.ts';
import { primitives } from '../../integration/across-primitives/primitives.ts';
import { client, readLease } from '../../../harness/cluster/helpers.ts';
import { Guarded } from '../../../harness/cluster/guarded.ts';
import { LONG_TTL } from '../../../harness/util/durations.ts';

/** Runs the tests of all primitives under the guard, with each process in its own Pod. */

let guarded: Guarded;

beforeAll(async () => {
  guarded = await Guarded.open();
  return () => guarded[Symbol.asyncDispose]();
});

primitives(() => {
  const { cluster, namespace } = guarded;
  const join = async (name: string, ttl: Duration) => {
    const { kubeconfig } = await guarded.pod(name);
    return client(cluster, namespace, { kubeconfig, ttl });
  };
  return { cluster, namespace, join };
});

// The library hides a rejected patch by falling back to a PUT, so this test sends the patch itself.
test("a holder's patch of its entry passes after another grant, and fails after the release", async () => {
  const { cluster, namespace } = guarded;
  const acquire = async (name: string) => {
    const { kubeconfig } = await guarded.pod(name);
    const { leasehold } = await client(cluster, namespace, { kubeconfig, identity: name });
    onTestFinished(() => leasehold.close());
    const metadata = { 'a&b': '<> \u2028"\\/~é' };
    const held = await leasehold.semaphore('patched', { permits: 3 }).acquire({ metadata });
    return { kubeconfig, held };
  };
  // The next grant adds a fence to the creator's entry, so another holder sends the patch.
  await acquire('creator');
  const { kubeconfig, held } = await acquire('patching');
  const record = recordIn(await readLease(cluster, namespace, 'patched'));
  const holder = record?.holders.find(({ session }) => session.startsWith('patching'));
  if (!record || !holder) throw new Error('the semaphore has no holder');
  await acquire('other');

  const { transport } = await openCluster({ kubeconfig });
  onTestFinished(() => transport.close());
  const send = (from: string, to: string) => {
    const patch = entryPatch(record.uid, { ...holder, text: from }, to, microTime(Date.now()));
    return leaseApi(transport, namespace, 60_000).jsonPatch('patched', patch);
  };
  const extended = withField(holder.text, 'data', withUntil(undefined, Date.now()));
  expect(await send(holder.text, extended)).toMatchObject({ kind: 'done' });
  expect(await send(holder.text, extended)).toMatchObject({ kind: 'refused', status: 422 });
  await held.release();
  expect(await send(extended, holder.text)).toMatchObject({ kind: 'refused', status: 422 });
});

test('a lock of the redlock adapter stores a longer extension', async () => {
  const { cluster, namespace } = guarded;
  const { kubeconfig } = await guarded.pod('extending');
  const { leasehold } = await client(cluster, namespace, { kubeconfig, ttl: LONG_TTL });
  const redlock = new Redlock(leasehold);
  const lock = await (await redlock.acquire(['extended'], 600_000)).extend(1_800_000);
  const record = recordIn(await readLease(cluster, namespace, 'extended'));
  expect(record?.holders).toMatchObject([{ lockDelay: 1_800 }]);
  await lock.release();
  await redlock.quit();
});
