import { beforeEach, expect, it } from 'vitest';
import { leaseApi } from '../../../src/kube/lease/lease-api.ts';
import {
  LockStore,
  cachedLock,
  type CachedLock,
  type SessionRef,
} from '../../../src/operator/cache/lock-store.ts';
import { MissingSessions } from '../../../src/operator/controllers/garbage-collection/missing-sessions.ts';
import type { Report } from '../../../src/operator/events/report.ts';
import { Settler } from '../../../src/operator/controllers/locks/settler.ts';
import { DirectRequests } from '../../../src/testing/virtual/direct-requests.ts';
import { VirtualHost } from '../../../src/testing/virtual/host.ts';
import { unknown } from '../sim/world/responses.ts';
import { entry } from '../support/leases.ts';
import { OperatorWorld, intercept } from './operator-world.ts';

const session = (name: string): SessionRef => ({ namespace: 'default', name, uid: `uid-${name}` });

let world: OperatorWorld;
let requests: DirectRequests;
let settler: Settler;
let missing: MissingSessions;
let lock: CachedLock;
let reports: Report[];

/** Creates the lock `invoices`. Session `a` holds it, and sessions `b` and `c` wait for it in that order. */
beforeEach(async () => {
  world = new OperatorWorld();
  const clock = new VirtualHost(world.time);
  const token = world.handler.tokens.ofUser('operator', ['system:masters']);
  requests = new DirectRequests(world.handler, clock, token);
  const apiOf = (namespace: string): ReturnType<typeof leaseApi> =>
    leaseApi(requests, namespace, 5_000);
  const lockStore = new LockStore();
  reports = [];
  settler = new Settler({
    apiOf,
    clock,
    lockStore,
    report: (report) => reports.push(report),
  });
  missing = new MissingSessions({ apiOf, clock, settler });
  const annotations = {
    'holder.leasehold.dev/a-1': entry('a'),
    'queue.leasehold.dev/b-1': entry('b', { seen: 1 }),
    'queue.leasehold.dev/c-1': entry('c', { seen: 2 }),
  };
  await world.createLock('invoices', annotations, { holderIdentity: 'a' });
  const lease = world.lease('invoices');
  const indexed = lease && cachedLock(lease);
  if (!indexed) throw new Error('no lock');
  lock = indexed;
  lockStore.update(lock);
});

const entries = (): string[] =>
  Object.keys(world.lease('invoices')?.metadata.annotations ?? {}).sort();

/** Calls `act` just before the next PUT is sent. */
function duringNextWrite(act: () => void): void {
  let isDone = false;
  intercept(requests, (request, send) => {
    if (request.method === 'PUT' && !isDone) {
      isDone = true;
      act();
    }
    return send();
  });
}

it.each([
  [
    'dies',
    () => {
      settler.markDead(session('b'), undefined);
      return settler.settleLocksOf(session('b'));
    },
  ],
  ['is found missing', () => settler.drop(lock, ['b-1'])],
])(
  'grants the lock to the second waiter if the first waiter %s during the grant',
  async (_, settleAgain) => {
    let second: Promise<boolean> | undefined;
    duringNextWrite(() => {
      second = settleAgain();
    });
    settler.markDead(session('a'), undefined);
    await world.time.settled(settler.settleLocksOf(session('a')));
    expect(await world.time.settled(second ?? Promise.resolve(false))).toBe(true);
    expect(entries()).toEqual(['holder.leasehold.dev/c-1']);
  },
);

it('removing an entry from one lock does not remove an entry with the same ID from another lock', async () => {
  const { annotations = {} } = world.lease('invoices')?.metadata ?? {};
  await world.createLease({ metadata: { name: 'forged', annotations } });
  settler.markDead(session('c'), undefined);
  const dropping = settler.drop({ ...lock, name: 'forged' }, ['a-1']);
  await world.time.settled(Promise.all([dropping, settler.settleLocksOf(session('c'))]));
  expect(entries()).toEqual(['holder.leasehold.dev/a-1', 'queue.leasehold.dev/b-1']);
});

it('removes the lock entry of a missing session after the TTL plus the lock delay, and retries a failed write', async () => {
  const send = requests.request.bind(requests);
  const held = { ...lock, holders: lock.holders.map((one) => ({ ...one, lockDelay: 10 })) };
  const sweep = async (...answered: string[]): Promise<string[]> => {
    requests.request = (request) =>
      answered.includes(request.method) ? send(request) : Promise.resolve(unknown('cut', false));
    const known = { isListed: ({ name }: SessionRef) => name !== 'a', ttlOf: () => 0 };
    await world.time.settled(missing.drop([held], known));
    await world.time.advance(10_000);
    return entries();
  };
  const all = ['GET', 'PUT'];
  for (const answered of [[], all, all, all, ['GET']]) {
    expect(await sweep(...answered)).toContain('holder.leasehold.dev/a-1');
  }
  expect(await sweep(...all)).toEqual(['holder.leasehold.dev/b-1', 'queue.leasehold.dev/c-1']);
});

it('during a pending revocation, removes the session from wait queues but does not free its locks yet', async () => {
  for (const name of ['a', 'b']) settler.markDying(session(name), undefined);
  await world.time.settled(settler.settleLocksOf(session('a')));
  expect(entries()).toEqual(['holder.leasehold.dev/a-1', 'queue.leasehold.dev/c-1']);
});

it('forgets after an hour that a session was dead, because an etcd restore may revive the session', async () => {
  const create = (name: string, holderIdentity: string): Promise<unknown> =>
    world.createLease({
      metadata: { name, labels: { 'leasehold.dev/role': 'session' } },
      spec: { holderIdentity, leaseDurationSeconds: 15 },
    });
  await create('lives', 'lives');
  await create('blank', '');
  const uidOf = (name: string): string => world.lease(name)?.metadata.uid ?? '';
  for (const name of ['lives', 'blank']) {
    settler.markDead({ namespace: 'default', name, uid: uidOf(name) }, undefined);
  }
  await world.time.advance(3_600_000);
  const held = (name: string): string =>
    `v=1 session=${name} uid=${uidOf(name)} ttl=15 mode=shared`;
  await world.patchLease('invoices', {
    metadata: {
      annotations: {
        'holder.leasehold.dev/a-1': null,
        'holder.leasehold.dev/lives-1': held('lives'),
        'holder.leasehold.dev/blank-1': held('blank'),
      },
    },
  });
  await world.time.settled(settler.settle(lock));
  expect(entries()).toContain('holder.leasehold.dev/lives-1');
  // Simulate the periodic garbage collection. The collector finds the revoked session and marks the session as dead
  // again.
  settler.markDead({ namespace: 'default', name: 'blank', uid: uidOf('blank') }, undefined);
  await world.time.settled(settler.settle(lock));
  expect(entries()).toEqual([
    'holder.leasehold.dev/lives-1',
    'queue.leasehold.dev/b-1',
    'queue.leasehold.dev/c-1',
  ]);
  expect(settler.isKnownDead({ namespace: 'default', name: 'lives', uid: uidOf('lives') })).toBe(
    false,
  );
});

it('keeps a dead holder in the lock until its lock-delay has passed', async () => {
  await world.patchLease('invoices', {
    metadata: { annotations: { 'holder.leasehold.dev/a-1': entry('a', { delay: 30 }) } },
  });
  settler.markDead(session('a'), undefined);
  await world.time.settled(settler.settleLocksOf(session('a')));
  await world.time.advance(29_000);
  await world.time.settled(settler.settleLocksOf(session('a')));
  expect(entries()).toContain('holder.leasehold.dev/a-1');
  await world.time.advance(1_000);
  await world.time.settled(settler.settleLocksOf(session('a')));
  expect(entries()).toEqual(['holder.leasehold.dev/b-1', 'queue.leasehold.dev/c-1']);
});

it('neither removes nor reports an entry of a newer format version', async () => {
  const newer = entry('a', { v: 2 });
  await world.patchLease('invoices', {
    metadata: { annotations: { 'holder.leasehold.dev/a-1': newer } },
  });
  settler.markDead(session('a'), undefined);
  await world.time.settled(settler.settleLocksOf(session('a')));
  expect(entries()).toContain('holder.leasehold.dev/a-1');
  expect(reports).toEqual([]);
  const lease = world.lease('invoices');
  const now = lease && cachedLock(lease);
  expect(now && settler.needsSettling(now)).toBe(false);
});
