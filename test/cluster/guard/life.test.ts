import { expect, test } from 'vitest';
import { LEADER_SESSION_ANNOTATION } from '../../../src/protocol/lease.ts';
import { HOLDER_PREFIX } from '../../../src/protocol/record.ts';
import { Program, type Finished } from '../../../harness/process/program.ts';
import { serve } from '../../../src/lock-server/server/serve.ts';
import { tlsNetwork } from '../../../src/lock-server/server/tls-network.ts';
import { DAILY_CRON } from '../../support/daily.ts';
import { LONG_TERM } from '../../../harness/util/durations.ts';
import { waitForLeader, runCandidate } from '../../integration/elections/elections.ts';
import { reportEnd } from '../../integration/support/kubelet.ts';
import {
  operatorEnvironment,
  startSyncedOperator,
} from '../../integration/support/synced-operator.ts';
import { client, leasePath, until, type Client } from '../../../harness/cluster/helpers.ts';
import { guarded, other, thief, useGuardedPods, victim } from './pods.ts';
import {
  attempt,
  createLockWith,
  end,
  holderKey,
  accepted,
  patch,
  queueKey,
  type Attempt,
} from './lock-entries.ts';
import type { Pod } from '../../../harness/cluster/guarded.ts';
import { create, held } from './leases.ts';
import { withMountsOf } from '../../support/mounts.ts';
import { leadOnce } from '../../../harness/util/lead-once.ts';

/**
 * Tests the library in a namespace that enforces the guard. This file covers elections and the recovery from dead
 * processes. `primitives.test.ts` covers the normal use of each primitive.
 */

useGuardedPods();

function join({ kubeconfig }: Pod): Promise<Client> {
  return client(guarded.cluster, guarded.namespace, { kubeconfig });
}

/** Builds the lock entry of a process that has just died: its session has a short TTL and is never renewed. */
function dead(mode: string, ttl = 2): Promise<Attempt> {
  return attempt(victim, mode, 1, ttl);
}

/** Creates a lock whose holders are all dead, and returns its name. */
async function createAbandonedLock(...gone: readonly [Attempt, ...Attempt[]]): Promise<string> {
  return (await createLockWith(gone)).metadata.name;
}

async function holders(name: string): Promise<string[]> {
  const { annotations = {} } = (await guarded.read(name))?.metadata ?? {};
  return Object.keys(annotations).filter((key) => key.startsWith(HOLDER_PREFIX));
}

/** Closes the clients and expects the lock's Lease to be deleted. */
async function expectGone(name: string, ...clients: readonly Client[]): Promise<void> {
  await Promise.all(clients.map(({ leasehold }) => leasehold.close()));
  expect(await guarded.read(name)).toBeUndefined();
}

test("a waiter revokes the session of a dead holder, and acquires the lock after that holder's lock delay", async () => {
  const name = await createAbandonedLock(await dead('exclusive delay=4'));
  const b = await join(thief);
  const lock = b.leasehold.lock(name, { lockDelay: '1h' });
  const granted = await lock.acquire({ timeout: '60s', metadata: { why: 'x'.repeat(244) } });
  expect(b.events.some(({ type }) => type === 'session-revoked')).toBe(true);
  await granted.release();
  await expectGone(name, b);
});

test("a lock with another controller's finalizer is released, and taken again by a try and by a wait", async () => {
  const [a, b] = [await join(victim), await join(thief)];
  const setFinalizers = (finalizers: string[]) =>
    guarded.cluster.expect('PATCH', leasePath(guarded.namespace, 'finalized'), {
      metadata: { finalizers },
    });
  const first = await a.leasehold.lock('finalized').acquire();
  await setFinalizers(['example.com/backup']);
  await first.release();
  const second = await b.leasehold.lock('finalized').tryAcquire();
  expect(second?.valid).toBe(true);
  await second?.release();
  await a.leasehold.lock('finalized').run(() => undefined, { timeout: '60s' });
  expect(await holders('finalized')).toEqual([]);
  await setFinalizers([]);
  await Promise.all([a.leasehold.close(), b.leasehold.close()]);
});

test('the guard accepts a release that grants nothing because the Lease is terminating', async () => {
  const [a, b] = [await join(victim), await join(thief)];
  const path = leasePath(guarded.namespace, 'terminating');
  const lock = a.leasehold.lock('terminating');
  const first = await lock.acquire();
  const waiting = b.leasehold.lock('terminating').acquire();
  await expect.poll(() => lock.status(), { timeout: 60_000 }).toMatchObject({ waiting: 1 });
  await guarded.cluster.expect('PATCH', path, { metadata: { finalizers: ['example.com/backup'] } });
  await guarded.cluster.expect('DELETE', path);
  await first.release();
  expect(await holders('terminating')).toEqual([]);
  await guarded.cluster.expect('PATCH', path, { metadata: { finalizers: [] } });
  expect((await waiting).fence).toBeGreaterThan(first.fence);
  await Promise.all([a.leasehold.close(), b.leasehold.close()]);
});

test('the guard accepts the notice of a closing leader whose Lease was deleted', async () => {
  const { leasehold } = await join(victim);
  await leasehold.election('pruned', LONG_TERM).acquire();
  const b = await join(thief);
  // The different duration makes the candidate report that it has seen the leader, and outlasts the test.
  const next = b.leasehold.election('pruned', { ttl: '50m' }).acquire();
  await b.event('duration-differs');
  await guarded.cluster.expect('DELETE', leasePath(guarded.namespace, 'pruned'));
  await b.event('election-deleted');
  await leasehold.close();
  expect((await next).valid).toBe(true);
  await b.leasehold.close();
});

test("the guard accepts the application's own labels and annotations, also when another Pod takes over", async () => {
  const withOwner = ({ kubeconfig, name }: Pod) =>
    client(guarded.cluster, guarded.namespace, {
      kubeconfig,
      labels: { owner: name },
      annotations: { 'example.com/contact': name },
    });
  const [a, b] = [await withOwner(victim), await withOwner(thief)];
  const held = await a.leasehold.lock('owned').acquire();
  const next = b.leasehold.lock('owned').run(() => undefined);
  await b.event('waiting');
  await held.release();
  await next;
  for (const { leasehold } of [a, b]) {
    await leadOnce(leasehold.election('owned-election', LONG_TERM));
    await leasehold.counter('owned-counter').add(1);
  }
  expect((await guarded.read('owned-counter'))?.metadata.labels).toMatchObject({
    owner: victim.name,
  });
  await expectGone('owned', a, b);
});

test('tryAcquire also recovers the lock of a dead holder', async () => {
  const name = await createAbandonedLock(await dead('exclusive'));
  const b = await join(thief);
  await until(() => b.leasehold.lock(name).tryAcquire(), Boolean);
  await expectGone(name, b);
});

test('a waiting writer removes a dead reader, and acquires the lock once the live reader has left', async () => {
  const gone = await dead('shared');
  const name = await createAbandonedLock(gone);
  const [a, b] = await Promise.all([thief, other].map(join));
  const reading = await a?.leasehold.readWriteLock(name).read.acquire({ timeout: '60s' });
  const writing = b?.leasehold.readWriteLock(name).write.acquire({ timeout: '120s' });
  await until(
    () => holders(name),
    (keys) => !keys.includes(holderKey(gone)),
  );
  expect(await holders(name)).toHaveLength(1);
  expect(reading?.valid).toBe(true);
  await reading?.release();
  await (await writing)?.release();
  await expectGone(name, ...[a, b].flatMap((one) => one ?? []));
});

test('a waiting reader removes a dead writer from the queue, and then shares the lock with the current reader', async () => {
  const [a, b] = await Promise.all([join(thief), join(other)]);
  const catalogue = ({ leasehold }: Client) => leasehold.readWriteLock('catalogue').read;
  const reading = await catalogue(a).acquire();
  const gone = await dead('exclusive');
  const locked = await guarded.read('catalogue');
  if (!locked) throw new Error('not held');
  accepted(await patch(victim, locked, { [queueKey(gone)]: gone.text }));
  const beside = await catalogue(b).acquire({ timeout: '120s' });
  expect(await holders('catalogue')).toHaveLength(2);
  for (const one of [reading, beside]) await one.release();
  await expectGone('catalogue', a, b);
});

test('the permits of dead holders are recovered by both acquire and tryAcquire', async () => {
  const name = await createAbandonedLock(
    await dead('permit weight=2 of=3'),
    await dead('permit weight=1 of=3'),
  );
  const [a, b] = await Promise.all([join(thief), join(other)]);
  const permits = ({ leasehold }: Client) => leasehold.semaphore(name, { permits: 3 });
  const two = await permits(a).acquire({ permits: 2, timeout: '120s' });
  await until(() => permits(b).tryAcquire(), Boolean);
  expect(two.valid).toBe(true);
  await expectGone(name, a, b);
});

test('given one dead and one live reader, a writer can acquire the lock after the live reader releases it', async () => {
  const gone = await dead('shared');
  const name = await createAbandonedLock(gone);
  const a = await join(thief);
  const lock = a.leasehold.readWriteLock(name);
  const reading = await lock.read.acquire({ timeout: '60s' });
  await end(gone);
  await reading.release();
  // Retry, because the live reader may not have removed the dead reader's entry when it released the lock. In that
  // case, a later `tryAcquire()` call removes the entry.
  await until(() => lock.write.tryAcquire(), Boolean);
  await expectGone(name, a);
});

/** Runs the CLI as a pod that may write Leases, but has neither of the guard's RBAC verbs, `settle` and `steal`. */
function command(...words: readonly string[]): Promise<Finished> {
  return Program.start([...words, '--yes', '-n', guarded.namespace], {
    KUBECONFIG: thief.kubeconfig,
  }).finished;
}

test('`leasehold revoke` frees the lock of a dead holder, even if the lock has no waiters', async () => {
  const gone = await dead('exclusive');
  const name = await createAbandonedLock(gone);
  await until(
    () => command('revoke', gone.session.metadata.name, '--now'),
    ({ code }) => code === 0,
  );
  expect(await guarded.read(name)).toBeUndefined();
});

test('given a live holder, `leasehold revoke` and `leasehold release --force` fail and name the missing RBAC verb `steal`', async () => {
  const lives = await dead('exclusive', 600);
  const name = await createAbandonedLock(lives);
  const revoked = await command('revoke', lives.session.metadata.name, '--now');
  expect(revoked.code).not.toBe(0);
  expect(revoked.errors).toMatch(/held: .* may be revoked 602 s later.*the RBAC verb steal/);
  const released = await command('release', name, '--force');
  expect(released.code).not.toBe(0);
  expect(released.errors).toMatch(/leasehold-guard\/settle: .*the RBAC verb steal/);
  expect(await holders(name)).toEqual([holderKey(lives)]);
});

test('a scheduled job can be run by one Pod and then by another', async () => {
  const [a, b] = await Promise.all([join(victim), join(thief)]);
  const daily = { cron: DAILY_CRON, atMost: '1m' } as const;
  const hourly = { every: '1s', atMost: '1m' } as const;
  expect(await a.leasehold.job('report', daily).tryRun(() => 'a')).toMatchObject({ value: 'a' });
  expect(await b.leasehold.job('report', daily).tryRun(() => 'b')).toBeUndefined();
  expect(await b.leasehold.job('report', hourly).tryRun(() => 'b')).toMatchObject({ value: 'b' });
  await Promise.all([a.leasehold.close(), b.leasehold.close()]);
});

test('a Pod can record the missed ticks of a job, and run a tick that another Pod requests', async () => {
  const [a, b] = await Promise.all([join(victim), join(thief)]);
  const options = { every: '1s', atMost: '1m' } as const;
  const [first, second] = [
    a.leasehold.job('repeated', options),
    b.leasehold.job('repeated', options),
  ];
  await first.resume();
  const created = await first.status();
  // Two ticks have to pass, so that the first of them is missed.
  await expect
    .poll(
      async () => Date.parse((await first.status()).serverTime) - Date.parse(created.serverTime),
      { timeout: 60_000 },
    )
    .toBeGreaterThan(2_000);
  const ticks: string[] = [];
  const life = second.run(({ tick }) => void ticks.push(tick.toISOString()));
  await expect.poll(() => ticks, { timeout: 60_000 }).not.toEqual([]);
  const tick = '2026-01-01T00:00:00.000Z';
  await first.trigger({ tick, again: true });
  await expect.poll(() => ticks, { timeout: 60_000 }).toContain(tick);
  expect(b.events).toContainEqual(expect.objectContaining({ type: 'tick-missed' }));
  await Promise.all([a.leasehold.close(), b.leasehold.close(), life]);
});

test('a pod without the RBAC verb `steal` can ask a leader to resign', async () => {
  const a = await join(victim);
  const term = await a.leasehold.election('asked').acquire();
  term.signal.addEventListener('abort', () => void term.resign());
  expect(await command('resign', 'asked')).toMatchObject({ code: 0 });
  await a.leasehold.close();
});

test('the guard lets a closing leader add the `leasehold.dev/stood` annotation, and lets the next leader remove it', async () => {
  const [a, b] = await Promise.all([join(victim), join(thief)]);
  await a.leasehold.election('rolled').acquire();
  await a.leasehold.close();
  const free = await guarded.read('rolled');
  expect(free?.metadata.annotations).toHaveProperty(['leasehold.dev/stood']);
  await b.leasehold.election('rolled').acquire();
  const { annotations } = (await guarded.read('rolled'))?.metadata ?? {};
  expect(annotations).not.toHaveProperty(['leasehold.dev/stood']);
  await b.leasehold.close();
});

test('the guard lets a leader name its session, and lets its release remove that annotation', async () => {
  const { leasehold } = await join(victim);
  const named = async () =>
    (await guarded.read('named'))?.metadata.annotations?.[LEADER_SESSION_ANNOTATION];
  await leasehold.lock('of-the-leader').acquire();
  const term = await leasehold.election('named', { ...LONG_TERM, retryPeriod: '300ms' }).acquire();
  await until(named, (session) => session !== undefined);
  await term.resign();
  expect(await named()).toBeUndefined();
  await leasehold.close();
});

test("a dead leader is replaced once its Lease has expired by the server's clock", async () => {
  const spec = { leaseDurationSeconds: 2 };
  const { name } = (await create(victim, held(victim, { spec }))).metadata;
  const b = await join(thief);
  await b.leasehold.election(name).acquire();
  const lease = await guarded.read(name);
  expect(lease?.spec?.leaseTransitions).toBe(1);
  expect(lease?.metadata.annotations?.['leasehold.dev/holder-principal']).toBe(thief.principal);
  await b.leasehold.close();
});

test('given candidates from several Pods, the candidate with the highest priority leads and publishes its value', async () => {
  const clients = await Promise.all([victim, thief, other].map(join));
  const times = { ...LONG_TERM, retryPeriod: '300ms' } as const;
  const elections = [];
  for (const [priority, one] of clients.entries()) {
    const options = { ...times, priority, preemptAfter: '1s' } as const;
    const election = runCandidate(one, 'rated', options, { value: `of ${priority}` });
    elections.push(election);
    // Start the next candidate only after this one has added itself to the election's candidate list.
    await until(
      () => election.candidates(),
      ({ length }) => length === priority + 1,
    );
  }
  const [first, , best] = elections;
  if (!first || !best) throw new Error('there are three');
  const leader = await waitForLeader(first, ({ identity }) => identity === best.identity);
  expect(leader).toMatchObject({ value: 'of 2', priority: 2 });
  const listed = await first.candidates();
  expect(listed.map(({ priority }) => priority)).toEqual([2, 1, 0]);
  await Promise.all(clients.map(({ leasehold }) => leasehold.close()));
  expect(
    (await guarded.read('rated'))?.metadata.annotations?.['leasehold.dev/value'],
  ).toBeUndefined();
});

/** Runs a lock server in a Pod, until the returned function is called. */
async function startServer(pod: Pod) {
  const { leasehold } = await join(pod);
  const ending = new AbortController();
  const network = tlsNetwork({ port: 0, host: '127.0.0.1' });
  const serving = serve(leasehold, 'orders', { signal: ending.signal, network });
  return async () => {
    ending.abort();
    await serving;
    await leasehold.close();
  };
}

test('held locks survive a handover between two lock servers', async () => {
  const endFirst = await startServer(victim);
  const { leasehold } = await join(thief);
  const names = Array.from({ length: 40 }, (_, order) => `order-${order}`);
  const locks = names.map((name) => leasehold.server('orders').lock(name));
  const before = await Promise.all(locks.map((lock) => lock.acquire()));
  const endSecond = await startServer(thief);
  await endFirst();
  expect(before.filter(({ valid }) => !valid)).toEqual([]);
  await Promise.all(before.map((held) => held.release()));
  const after = await Promise.all(locks.map((lock) => lock.acquire()));
  for (const [index, { fence }] of after.entries()) {
    expect(fence).toBeGreaterThan(before[index]?.fence ?? Infinity);
  }
  await leasehold.close();
  await endSecond();
});

test('with the RBAC verb `settle`, the operator releases the Lease of a terminated leader', async () => {
  const { cluster, namespace } = guarded;
  const [first, second] = await Promise.all([guarded.pod('first'), guarded.pod('second')]);
  const environment = await operatorEnvironment(guarded);
  await guarded.allow('operator', 'settle');
  const { program } = await startSyncedOperator(namespace, environment);
  const stand = async ({ name, uid, kubeconfig }: typeof first): ReturnType<typeof client> =>
    withMountsOf(uid, () => client(cluster, namespace, { kubeconfig, identity: name }));
  // Long enough that no takeover in this test is caused by an expired Lease.
  const times = { leaseDuration: '600s', renewDeadline: '500s', retryPeriod: '400s' } as const;
  const options = { ...times, leaderLabel: true } as const;
  const [a, b] = [await stand(first), await stand(second)];
  const term = await a.leasehold.election('controller', options).acquire();
  const next = b.leasehold.election('controller', options).acquire();
  await reportEnd(cluster, namespace, first.name);
  const leads = await next;
  expect(leads.fence).toBeGreaterThan(term.fence);
  const lease = await until(
    () => guarded.read('controller'),
    (read) => read?.spec?.holderIdentity?.startsWith('second_') ?? false,
  );
  expect(lease?.metadata).toMatchObject({
    labels: { 'leasehold.dev/leader-label': 'enabled' },
    annotations: { 'leasehold.dev/holder-principal': second.principal },
  });
  await program.printed(/"event":"released".*"holder":"first_/);
  expect(await program.end()).toMatchObject({ code: 0, errors: '' });
  await Promise.all([a.leasehold.close(), b.leasehold.close()]);
});
