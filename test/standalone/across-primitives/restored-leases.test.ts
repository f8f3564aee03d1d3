import { beforeEach, describe, expect, test } from 'vitest';
import { description } from '../../../src/admin/commands/describe/description.ts';
import { Leasehold } from '../../../src/client/leasehold.ts';
import { Diagnosis } from '../../../src/inspect/diagnosis.ts';
import { listSnapshot } from '../../../src/inspect/list.ts';
import { collectionPath } from '../../../src/kube/lease/lease-list.ts';
import { serve } from '../../../src/lock-server/server/serve.ts';
import type { Lease } from '../../../src/protocol/lease.ts';
import { isPodSession } from '../../../src/protocol/pod-lock/entry.ts';
import { DirectNetwork } from '../../../src/testing/virtual/direct-network.ts';
import { PodLockWorld } from '../pod-locks/pod-lock-world.ts';
import { MINUTE } from '../support/world/helpers.ts';

/** Three sweeps of the operator's garbage collector, and a margin. */
const SWEEPS_MS = 20 * MINUTE;

let world: PodLockWorld;
let network: DirectNetwork;

beforeEach(async () => {
  world = new PodLockWorld();
  network = new DirectNetwork();
  const body = { metadata: { name: 'staging' } };
  await world.request({ method: 'POST', path: '/api/v1/namespaces', body });
});

function start(name: string, namespace = 'default') {
  const { host, requests } = world.process(name, '');
  const identity = { name, owner: undefined, container: undefined };
  const leasehold = new Leasehold(
    requests,
    { clock: host, random: world.nextRandom, observe: () => undefined },
    { namespace, identity, ttl: 15, network: network.of(host) },
    () => undefined,
  );
  return { leasehold, host, requests };
}

function soon<T>(promise: Promise<T>): Promise<T> {
  return world.time.settled(promise, 2 * MINUTE);
}

async function leasesIn(namespace: string): Promise<Lease[]> {
  const path = collectionPath(namespace);
  return (await world.request<{ items: Lease[] }>({ method: 'GET', path })).items;
}

/** Creates the Leases again, with new uids. Velero drops their owners, and `kubectl create` keeps them. */
async function restore(saved: readonly Lease[], namespace: string, keepsOwners = false) {
  for (const { metadata, spec } of saved) {
    const { name, labels, annotations } = metadata;
    if (namespace === 'default' && world.lease(name)) await world.deleteLease(name);
    const ownerReferences = keepsOwners ? metadata.ownerReferences : undefined;
    const body = { metadata: { name, labels, annotations, ownerReferences }, spec };
    const query = { fieldManager: 'velero' };
    await world.request({ method: 'POST', path: collectionPath(namespace), query, body });
  }
}

describe.each(['default', 'staging'])('after a restore from namespace default to %s', (target) => {
  let original: ReturnType<typeof start>;
  const isCopy = target !== 'default';

  beforeEach(() => {
    original = start('app');
  });

  /** Returns a new client in the target namespace. Beside a copy, the original process keeps running. */
  async function restored(): Promise<Leasehold> {
    await world.time.advance(1_000);
    const saved = await leasesIn('default');
    if (!isCopy) world.crash(original);
    await restore(saved, target);
    return start('app', target).leasehold;
  }

  test.each(['acquire', 'tryAcquire'] as const)('%s gets a lock that was held', async (call) => {
    const held = await soon(original.leasehold.lock('x').acquire());
    const next = await soon((await restored()).lock('x')[call]());
    expect(next?.fence).toBeGreaterThan(held.fence);
    expect(held.valid).toBe(isCopy);
  });

  test('an election gets a new leader', async () => {
    const term = await soon(original.leasehold.election('x').acquire());
    const next = await soon((await restored()).election('x').acquire());
    expect([next.valid, term.valid]).toEqual([true, isCopy]);
  });

  test('a job that was running runs at its next tick', async () => {
    const begin = (leasehold: Leasehold) =>
      new Promise<void>((resolve) => {
        void leasehold.job('x', { every: '1m', atMost: '1h' }).run(() => {
          resolve();
          return new Promise(() => undefined);
        });
      });
    await soon(begin(original.leasehold));
    await expect(soon(begin(await restored()))).resolves.toBeUndefined();
  });

  test('counters and latches continue from their saved values', async () => {
    await soon(original.leasehold.counter('counter').add(5));
    await soon(original.leasehold.latch('latch', { count: 2 }).countDown());
    const leasehold = await restored();
    expect(await soon(leasehold.counter('counter').add())).toBe(6);
    expect(await soon(leasehold.latch('latch', { count: 2 }).countDown())).toBe(0);
  });

  test('a saved party breaks its barrier like a dead one, until a reset', async () => {
    void original.leasehold.barrier('x', { parties: 2 }).arrive();
    const barrier = (await restored()).barrier('x', { parties: 2 });
    await expect(soon(barrier.arrive())).rejects.toMatchObject({ code: 'BROKEN' });
    await soon(barrier.reset());
    await soon(Promise.all([barrier.arrive(), barrier.arrive()]));
  });

  test('a group drops its saved members', async () => {
    await soon(original.leasehold.group('x').join());
    const group = (await restored()).group('x');
    await soon(group.join({ metadata: { is: 'new' } }));
    await world.time.advance(MINUTE);
    expect(await soon(group.members())).toMatchObject([{ metadata: { is: 'new' } }]);
  });

  test(
    'a new lock server grants locks, and the saved server does not',
    { tags: 'long' },
    async () => {
      const { signal } = new AbortController();
      void serve(original.leasehold, 'orders', { signal });
      const held = await soon(original.leasehold.server('orders').lock('x').acquire());
      const server = (await restored()).server('orders');
      await expect(soon(server.lock('free').acquire({ timeout: '5s' }))).rejects.toThrow();
      void serve(start('server', target).leasehold, 'orders', { signal });
      expect((await soon(server.lock('x').acquire())).fence).toBeGreaterThan(held.fence);
      expect(held.valid).toBe(isCopy);
    },
  );

  test.each(['with', 'without'])(
    'the operator removes sessions %s owners and their locks, and nothing points to the live Pod',
    { tags: 'long' },
    async (owners) => {
      const pod = await world.podWith('x');
      await soon(pod.leasehold.election('leader').acquire());
      const saved = await leasesIn('default');
      if (!isCopy) await soon(pod.leasehold.close());
      await world.time.advance(MINUTE);
      await restore(saved, target, owners === 'with');
      const pods = structuredClone(world.handler.store.list('pods'));
      const { reports } = world.leader({ podLocks: true, leaderLabel: true });
      await world.time.advance(2 * MINUTE);
      expect(await describeAll(target)).not.toMatch(/delete pod \S+ -n default/);
      await world.time.advance(SWEEPS_MS);
      expect((await leasesIn(target)).map(({ metadata }) => metadata.name)).toEqual(['leader']);
      expect(world.handler.store.list('pods')).toEqual(pods);
      expect(JSON.stringify(reports)).not.toContain(pod.uid);
    },
  );

  test("the operator deletes a Pod's session that no entry refers to", async () => {
    await world.operate();
    await world.holderAndNext();
    await restore((await leasesIn('default')).filter(isPodSession), target);
    expect(await describeAll(target)).not.toMatch(/delete pod/);
    await world.time.advance(SWEEPS_MS);
    expect((await leasesIn(target)).filter(isPodSession)).toEqual([]);
    expect(world.ungated()).toEqual(['holder']);
    await world.exit('holder');
    expect(world.ungated()).toEqual(['next']);
  });
});

test("the copy of an election does not get the original's leader labelled", async () => {
  const pod = await world.pod('app');
  await soon(pod.leasehold.election('x').acquire());
  await restore(await leasesIn('default'), 'staging');
  world.leader({ leaderLabel: true });
  const labelsAfterEnabling = async (namespace: string) => {
    const labels = { 'leasehold.dev/leader-label': 'enabled' };
    await world.patch(`${collectionPath(namespace)}/x`, { metadata: { labels } });
    await world.time.advance(5_000);
    return world.leaderLabels();
  };
  expect(await labelsAfterEnabling('staging')).toEqual({});
  expect(await labelsAfterEnabling('default')).toEqual({ app: 'x' });
});

/** The output of `leasehold describe` for each Lease of the namespace. */
async function describeAll(namespace: string): Promise<string> {
  const { requests, host } = world.process('person', '');
  const { snapshot } = await soon(listSnapshot(requests, host, { namespace }));
  const diagnosis = new Diagnosis(snapshot);
  const context = { nodes: new Map(), events: [], at: snapshot.at };
  return snapshot.facts
    .flatMap((one) => [
      ...description(snapshot.view(one), { ...context, problems: diagnosis.of(one) }, 80),
    ])
    .join('\n');
}
