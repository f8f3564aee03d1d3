import { beforeEach, describe, expect, it } from 'vitest';
import { microTime } from '../../../src/protocol/lease.ts';
import type { WatchDialect } from '../../../src/testing/api-server/watches.ts';
import { OperatorWorld, failures, intercept, revocations, seconds } from './operator-world.ts';

/** Well below a ttl: whoever is granted a lock in it was not by the ttl. */
const SOON_MS = 1_000;
/** A third and a tenth of the ttl, and what times lose that are cut to the second; below a ttl, too. */
const SILENT_MS = 8_500;
/** The server ends a watch after this time. */
const MOST_LIFETIME_MS = 130_000;

let world: OperatorWorld;

beforeEach(() => {
  world = new OperatorWorld();
});

describe('the operator', () => {
  it('does nothing when the status of the container was lost, or the Pod is gone', async () => {
    const { reports } = world.leader();
    const { holder } = await world.holderAndWaiter();
    await world.reportEnd(holder, { reason: 'ContainerStatusUnknown' });
    await world.deletePod(holder);
    await world.time.advance(5_000);
    expect(reports).toEqual([]);
  });

  it('takes the last state of a deleted Pod for what it proves', async () => {
    const standby = world.operator();
    const { holder, next } = await world.holderAndWaiter();
    await world.die(holder);
    await world.deletePod(holder);
    await world.time.advance(10);
    standby.lead();
    await world.time.settled(next, SOON_MS);
  });

  it('only watches while another one leads', async () => {
    const standby = world.operator();
    const { holder } = await world.holderAndWaiter();
    await world.die(holder);
    await world.time.advance(SOON_MS);
    expect(standby.operator.cache.synced).toBe(true);
    expect(world.isRevoked(holder)).toBe(false);
    expect(standby.reports).toEqual([]);
  });

  it('takes a dead session out of a lock that a late request has put it into', async () => {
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

  it('goes on where another one was interrupted after its first write', async () => {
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
    await world.reportEnd(holder);
    await world.time.advance(SOON_MS);
    unsubscribe();
    expect(world.isRevoked(holder)).toBe(true);
    expect(world.leases('lock')).toHaveLength(2);
    world.leader();
    await world.time.advance(SOON_MS);
    expect(world.leases('lock')).toEqual([]);
  });

  it('does no harm when two lead at once', async () => {
    const operators = [world.leader(), world.leader()];
    const pods = await Promise.all(
      Array.from({ length: 20 }, (_, at) => world.pod(`p-${String(at)}`)),
    );
    for (const pod of pods) {
      await world.time.settled(pod.leasehold.lock(`own-${pod.name}`).acquire());
    }
    const waiter = await world.pod('waiter');
    const waits = pods.map(({ name }) => waiter.leasehold.lock(`own-${name}`).acquire());
    await world.time.advance(5_000);
    for (const pod of pods) world.crash(pod);
    for (const pod of pods) await world.reportEnd(pod);
    await world.time.settled(Promise.all(waits), 5_000);
    const revoked = operators.flatMap(({ reports }) => revocations(reports));
    expect(revoked).toHaveLength(20);
    expect(operators.flatMap(({ reports }) => failures(reports))).toEqual([]);
  });

  it.each([
    ['misses nothing in an outage of the API server', false],
    ['reads all again when the server has forgotten where it was', true],
  ])('%s', async (_, isForgotten) => {
    const { host, requests } = world.leader();
    const { holder, next } = await world.holderAndWaiter();
    host.cut = true;
    requests.breakWatches();
    await world.die(holder);
    if (isForgotten) world.handler.store.compact();
    await world.time.advance(SOON_MS);
    expect(world.isRevoked(holder)).toBe(false);
    host.cut = false;
    await world.time.settled(next, 12_000);
  });

  it('is not misled by a clock of its own that is a year off', async () => {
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
  ['held-back', MOST_LIFETIME_MS],
])('an operator hears of Pods where watches are %s', async (dialect, most) => {
  world.handler.watchDialect = dialect;
  const { operator, stop } = world.operator();
  await world.time.advance(300_000);
  await world.pod('late');
  await world.time.advance(most);
  expect(operator.cache.pods.size).toBe(1);
  stop();
  world.handler.close();
});

it('an end that the Pod contradicts while the operator waits for silence proves nothing', async () => {
  const { holder } = await world.holderAndWaiter();
  const terminated = await world.die(holder);
  const end = holder.host.wall();
  await world.time.advance(1_000);
  // It has not heard the end when it was reported.
  const { reports } = world.leader();
  await world.time.advance(1_000);
  // The clock was set back: what runs now seems to have begun before.
  const next = {
    ...world.containerStatus({ running: { startedAt: seconds(end - 10_000) } }),
    containerID: 'containerd://next',
    lastState: { terminated },
  };
  await world.status(holder, { containerStatuses: [next] });
  await world.time.advance(SILENT_MS);
  expect(revocations(reports)).toEqual([]);
});

/** The process dies, and something is done to its session while the operator writes. */
async function dyingWhile(
  isHeard: boolean,
  act: (session: string) => Promise<void>,
): Promise<void> {
  const holder = await world.podWith('kept');
  await world.time.advance(5_000);
  const name = world.lease('kept')?.spec?.holderIdentity ?? '';
  world.crash(holder);
  if (!isHeard) await world.reportEnd(holder);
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
  if (isHeard) await world.reportEnd(holder);
  await world.time.advance(SILENT_MS);
  expect(isDone).toBe(true);
}

it('a session that has lost its label while it is revoked keeps its locks: it may be renewed', async () => {
  await dyingWhile(true, (name) =>
    world.patchLease(name, { metadata: { labels: { 'leasehold.dev/role': null } } }),
  );
  expect(world.lease('kept')).toBeDefined();
});

it('a session that is renewed while it is revoked lives, if its end was not heard', async () => {
  // By a clock that was set back: in the second of the end.
  const spec = { renewTime: '2026-01-01T00:16:45.500000Z' };
  await dyingWhile(false, (name) => world.patchLease(name, { spec }));
  expect(world.lease('kept')).toBeDefined();
});

it('a session that is deleted while it is revoked is missing for a ttl first, if its end was not heard', async () => {
  await dyingWhile(false, (name) => world.deleteLease(name));
  expect(world.lease('kept')).toBeDefined();
  // Two sweeps.
  await world.time.advance(700_000);
  expect(world.lease('kept')).toBeUndefined();
});

it('a session that is deleted while it is revoked is dead at once, if its end was heard', async () => {
  await dyingWhile(true, (name) => world.deleteLease(name));
  expect(world.lease('kept')).toBeUndefined();
});

describe('a session that began after the end, on a node whose clock was set back in between', () => {
  it.each([
    ['a minute', 'before the operator leads', 60_000],
    ['an hour', 'while the operator leads', 3_600_000],
  ])('by %s is never touched by an end that is reported %s', async (_, when, ahead) => {
    const { reports, lead } = world.operator();
    const leads = when.startsWith('while');
    if (leads) lead();
    const { holder, next } = await world.holderAndWaiter();
    world.crash(holder);
    const again = world.process(holder.name, holder.uid, 'main');
    const held = await world.time.settled(again.leasehold.lock('other').acquire());
    await world.time.advance(10);
    await world.reportEnd(holder, { finishedAt: seconds(again.host.wall() + ahead) });
    if (!leads) lead();
    await world.time.settled(next, 20_000);
    await world.time.advance(Math.max(700_000, 2 * ahead));
    expect(held.valid).toBe(true);
    expect(world.lease('other')).toBeDefined();
    const doubts = reports.filter(({ type }) => type === 'doubtful');
    expect(doubts).toMatchObject([{ why: 'end' }, { why: 'end' }]);
    expect(revocations(reports)).toEqual([]);
  });

  it('is never touched when it renews again and again, whatever the times say', async () => {
    const { requests, reports, lead } = world.operator();
    const { holder } = await world.holderAndWaiter();
    lead();
    await world.time.advance(1_500);
    const { name } = world.sessionOf('holder');
    let renewals = 0;
    intercept(requests, async (request, send) => {
      if (request.method === 'PUT' && request.path.endsWith(name)) {
        renewals += 1;
        const renewTime = microTime(holder.host.wall() - 10 + renewals);
        await world.patchLease(name, { spec: { renewTime } });
      }
      return send();
    });
    await world.reportEnd(holder);
    await world.time.advance(1_000);
    expect(renewals).toBe(2);
    expect(world.isRevoked(holder)).toBe(false);
    expect(world.lease('invoices')?.spec?.holderIdentity).toBe(name);
    expect(reports.map(({ type }) => type)).toEqual(['doubtful']);
  });
});
