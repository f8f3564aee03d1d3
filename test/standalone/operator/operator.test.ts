import { beforeEach, describe, expect, it } from 'vitest';
import { microTime } from '../../../src/protocol/lease.ts';
import type { WatchDialect } from '../../../src/testing/api-server/watches.ts';
import {
  CRASH_DELAY_MS,
  OperatorWorld,
  failures,
  intercept,
  revocations,
  seconds,
} from './operator-world.ts';

/**
 * A timeout far below the session TTL of 15 s. No session can expire this quickly. So if a waiter gets a lock within
 * this time, the operator must have freed the lock.
 */
const SOON_MS = CRASH_DELAY_MS + 1_000;
/**
 * If the operator did not see a container terminate, the operator waits until the last session renewal is this old. The
 * value is the renewal interval (TTL/3), plus TTL/10, plus 2 s for timestamps that are truncated to seconds. The sum is
 * less than the TTL of 15 s.
 */
const MISSED_RENEWAL_MS = 8_500;
/** The longest time for which the API server keeps one watch of the operator open. */
const MAX_WATCH_MS = 130_000;

let world: OperatorWorld;

beforeEach(() => {
  world = new OperatorWorld();
});

describe('the operator', () => {
  it("does nothing if a container's status is unknown or its Pod is deleted", async () => {
    const { reports } = world.leader();
    const { holder } = await world.holderAndWaiter();
    await world.reportTermination(holder, { reason: 'ContainerStatusUnknown' });
    await world.deletePod(holder);
    await world.time.advance(5_000);
    expect(reports).toEqual([]);
  });

  it('frees the locks of a terminated container even if its Pod has already been deleted', async () => {
    const standby = world.operator();
    const { holder, next } = await world.holderAndWaiter();
    await world.die(holder);
    await world.deletePod(holder);
    await world.time.advance(10);
    standby.lead();
    await world.time.settled(next, SOON_MS);
  });

  it('revokes a dead session while it is on standby, and reports only that', async () => {
    const standby = world.operator();
    const { holder } = await world.holderAndWaiter();
    await world.die(holder);
    await world.time.advance(SOON_MS);
    expect(standby.operator.cache.synced).toBe(true);
    expect(world.isRevoked(holder)).toBe(true);
    expect(standby.reports).toMatchObject([{ type: 'revoked' }]);
  });

  it("removes a revoked session's lock entry that a delayed request adds after the revocation", async () => {
    world.leader();
    const { holder, next } = await world.holderAndWaiter();
    await world.die(holder);
    await world.time.settled(next, SOON_MS);
    const { name, uid } = world.sessionOf('');
    const annotations = {
      'holder.leasehold.dev/0a-1': `v=1 session=${name} uid=${uid} ttl=15 mode=exclusive`,
    };
    await world.createLock('late', annotations, { holderIdentity: name });
    await world.time.advance(SOON_MS);
    expect(world.lease('late')).toBeUndefined();
  });

  it('frees the locks of a revoked session if another replica crashed right after the revocation', async () => {
    const first = world.leader();
    const holder = await world.podWith('a');
    await world.time.settled(holder.leasehold.lock('b').acquire());
    await world.time.advance(5_000);
    world.crash(holder);
    const unsubscribe = world.handler.store.subscribe(({ object }) => {
      const { spec } = object as { spec?: { holderIdentity?: string } };
      if (object.metadata.labels?.['leasehold.dev/role'] !== 'session') return;
      if (spec?.holderIdentity === '') first.host.crash();
    });
    await world.reportTermination(holder);
    await world.time.advance(SOON_MS);
    unsubscribe();
    expect(world.isRevoked(holder)).toBe(true);
    expect(world.leases('lock')).toHaveLength(2);
    world.leader();
    await world.time.advance(SOON_MS);
    expect(world.leases('lock')).toEqual([]);
  });

  it(
    'revokes each session only once if two replicas lead at the same time',
    { tags: 'long' },
    async () => {
      const operators = [world.leader(), world.leader()];
      const pods = await Promise.all(Array.from({ length: 20 }, (_, at) => world.pod(`p-${at}`)));
      for (const pod of pods) {
        await world.time.settled(pod.leasehold.lock(`own-${pod.name}`).acquire());
      }
      const waiter = await world.pod('waiter');
      const waits = pods.map(({ name }) => waiter.leasehold.lock(`own-${name}`).acquire());
      await world.time.advance(5_000);
      for (const pod of pods) world.crash(pod);
      for (const pod of pods) await world.reportTermination(pod);
      await world.time.settled(Promise.all(waits), 5_000);
      const revoked = operators.flatMap(({ reports }) => revocations(reports));
      expect(revoked).toHaveLength(20);
      expect(operators.flatMap(({ reports }) => failures(reports))).toEqual([]);
    },
  );

  it.each([
    ['catches up on terminations after an API server outage', false],
    ['relists when its resourceVersion has been compacted', true],
  ])('%s', async (_, isForgotten) => {
    const { host, requests, reports } = world.leader();
    const holder = world.process('holder', (await world.pod('holder')).uid, 'main', 60);
    await world.time.settled(holder.leasehold.lock('invoices').acquire());
    const next = (await world.pod('waiter')).leasehold.lock('invoices').acquire();
    await world.time.advance(5_000);
    host.cut = true;
    requests.breakWatches();
    await world.die(holder);
    if (isForgotten) world.handler.store.compact();
    await world.time.advance(1_000);
    expect(world.isRevoked(holder)).toBe(false);
    host.cut = false;
    await world.time.settled(next, 12_000 + CRASH_DELAY_MS);
    expect(revocations(reports)).toHaveLength(1);
  });

  it('works correctly if its own clock is a year off', async () => {
    const { reports, lead, host } = world.operator();
    host.skew = 365 * 86_400_000;
    lead();
    const { holder, next } = await world.holderAndWaiter();
    const other = await world.pod('other');
    const held = await world.time.settled(other.leasehold.lock('kept').acquire());
    await world.die(holder);
    await world.time.settled(next, SOON_MS);
    await world.time.advance(700_000);
    expect(held.valid).toBe(true);
    expect(revocations(reports)).toHaveLength(1);
  });
});

it.each<[WatchDialect, number]>([
  ['full', 0],
  ['no-watch-list', 0],
  ['no-watch-progress', 0],
  ['held-back', MAX_WATCH_MS],
])(
  'the operator sees a new Pod on an API server with the watch support level "%s"',
  async (dialect, most) => {
    world.handler.watchDialect = dialect;
    const { operator, stop } = world.operator();
    await world.time.advance(300_000);
    await world.pod('late');
    await world.time.advance(most);
    expect(operator.cache.pods.size).toBe(1);
    stop();
    world.handler.close();
  },
);

it('a session is not revoked if a later Pod status contradicts the termination', async () => {
  const { holder } = await world.holderAndWaiter();
  const terminated = await world.die(holder);
  const end = holder.host.wall();
  await world.time.advance(1_000);
  // This operator starts after the container terminated. So the operator waits for a missed renewal before it revokes
  // the session.
  const { reports } = world.leader();
  await world.time.advance(1_000);
  // Simulate a node whose clock was set back. The restarted container appears to start 10 s before the previous
  // container terminated.
  const next = {
    ...world.containerStatus({ running: { startedAt: seconds(end - 10_000) } }),
    containerID: 'containerd://next',
    lastState: { terminated },
  };
  await world.status(holder, { containerStatuses: [next] });
  await world.time.advance(MISSED_RENEWAL_MS + CRASH_DELAY_MS);
  expect(revocations(reports)).toEqual([]);
});

/**
 * Crashes a lock holder. Just before the operator revokes the holder's session, calls `act` with the session name. If
 * `isObserved` is true, the operator is already watching when the container terminates.
 */
async function crashAndInterceptRevocation(
  isObserved: boolean,
  act: (session: string) => Promise<void>,
): Promise<void> {
  const holder = await world.podWith('kept');
  await world.time.advance(5_000);
  const name = world.lease('kept')?.spec?.holderIdentity ?? '';
  world.crash(holder);
  if (!isObserved) await world.reportTermination(holder);
  await world.time.advance(10);
  const { requests } = world.leader();
  let isDone = false;
  intercept(requests, async (request, send) => {
    if (request.method === 'PUT' && request.path.endsWith(`/${name}`) && !isDone) {
      isDone = true;
      await act(name);
    }
    return send();
  });
  await world.time.advance(10);
  if (isObserved) await world.reportTermination(holder);
  await world.time.advance(MISSED_RENEWAL_MS + CRASH_DELAY_MS);
  expect(isDone).toBe(true);
}

it('a session keeps its locks if its role label is removed during revocation, because the process may still be renewing', async () => {
  await crashAndInterceptRevocation(true, (name) =>
    world.patchLease(name, { metadata: { labels: { 'leasehold.dev/role': null } } }),
  );
  expect(world.lease('kept')).toBeDefined();
});

it('given an operator that did not see the container terminate, a session renewed during revocation keeps its locks', async () => {
  // Simulate a live process on a node whose clock was set back. The new `renewTime` is in the same second as the
  // container's termination.
  const spec = { renewTime: '2026-01-01T00:16:45.500000Z' };
  await crashAndInterceptRevocation(false, (name) => world.patchLease(name, { spec }));
  expect(world.lease('kept')).toBeDefined();
});

it('given an operator that did not see the container terminate, a session deleted during revocation keeps its locks for at least a TTL', async () => {
  await crashAndInterceptRevocation(false, (name) => world.deleteLease(name));
  expect(world.lease('kept')).toBeDefined();
  // Wait for two runs of the garbage collector, which runs about every five minutes.
  await world.time.advance(700_000);
  expect(world.lease('kept')).toBeUndefined();
});

it('given an operator that saw the container terminate, a session deleted during revocation loses its locks immediately', async () => {
  await crashAndInterceptRevocation(true, (name) => world.deleteLease(name));
  expect(world.lease('kept')).toBeUndefined();
});

describe("given a node clock that is set back during a container restart, the new container's session", () => {
  it.each([
    ['a minute', 'before the operator leads', 60_000],
    ['an hour', 'while the operator leads', 3_600_000],
  ])(
    'is not revoked (clock set back by %s, termination reported %s)',
    { tags: 'long' },
    async (_, when, ahead) => {
      const { reports, lead } = world.operator();
      const leads = when.startsWith('while');
      if (leads) lead();
      const { holder, next } = await world.holderAndWaiter();
      world.crash(holder);
      const again = world.process(holder.name, holder.uid, 'main');
      const held = await world.time.settled(again.leasehold.lock('other').acquire());
      await world.time.advance(10);
      await world.reportTermination(holder, { finishedAt: seconds(again.host.wall() + ahead) });
      if (!leads) lead();
      await world.time.settled(next, 20_000);
      await world.time.advance(Math.max(700_000, 2 * ahead));
      expect(held.valid).toBe(true);
      expect(world.lease('other')).toBeDefined();
      const doubts = reports.filter(({ type }) => type === 'doubtful');
      expect(doubts).toMatchObject([{ why: 'end' }, { why: 'end' }]);
      expect(revocations(reports)).toEqual([]);
    },
  );

  it('is not revoked if it keeps renewing, regardless of the timestamps', async () => {
    const { requests, reports, lead } = world.operator();
    const { holder } = await world.holderAndWaiter();
    lead();
    await world.time.advance(1_500);
    const { name } = world.sessionOf('holder');
    let renewals = 0;
    const terminatedAt = holder.host.wall();
    // The test writes the renewals, with the times of a clock that was set back.
    world.crash(holder);
    intercept(requests, async (request, send) => {
      if (request.method === 'PUT' && request.path.endsWith(name)) {
        renewals += 1;
        const renewTime = microTime(terminatedAt - 10 + renewals);
        await world.patchLease(name, { spec: { renewTime } });
      }
      return send();
    });
    await world.reportTermination(holder);
    await world.time.advance(SOON_MS);
    expect(renewals).toBe(2);
    expect(world.isRevoked(holder)).toBe(false);
    expect(world.lease('invoices')?.spec?.holderIdentity).toBe(name);
    expect(reports.map(({ type }) => type)).toEqual(['doubtful']);
  });
});
