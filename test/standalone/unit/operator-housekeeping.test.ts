import { beforeEach, describe, expect, it } from 'vitest';
import { unanswered } from '../../../src/kube/outcome.ts';
import { OperatorWorld, failures, revocations, intercept, seconds } from './operator-world.ts';

/** Well below a ttl: whoever is granted a lock in it was not by the ttl. */
const SOON_MS = 1_000;

let world: OperatorWorld;

beforeEach(() => {
  world = new OperatorWorld();
});

describe('housekeeping', () => {
  const A_SWEEP_MS = 331_000;

  it('deletes blank sessions later than a ttl, and no others', async () => {
    const { reports } = world.leader();
    const { holder, waiter, next } = await world.holderAndWaiter();
    await world.die(holder);
    await world.time.settled(next, SOON_MS);
    await world.time.advance(14_000);
    expect(world.isRevoked(holder)).toBe(true);
    await world.time.advance(A_SWEEP_MS * 2);
    expect(world.leases('session').map(({ spec }) => spec?.holderIdentity)).toEqual(['waiter']);
    expect(waiter.leasehold.lock('invoices')).toBeDefined();
    expect(failures(reports)).toEqual([]);
  });

  it('revokes a session that is of no Pod and has been silent for long', async () => {
    const { reports } = world.leader();
    await world.podWith('kept', 'host');
    const gone = world.process('laptop', '');
    await world.time.settled(gone.leasehold.lock('left').acquire());
    world.crash(gone);
    await world.time.advance(3 * A_SWEEP_MS);
    expect(revocations(reports).map(({ by }) => by)).toEqual(['silent']);
    expect(world.leases('lock').map(({ metadata }) => metadata.name)).toEqual(['kept']);
    expect(world.leases('session')).toHaveLength(1);
  });

  const end = {
    containerID: 'containerd://1',
    reason: 'Error',
    exitCode: 1,
    startedAt: '2026-01-01T00:16:40Z',
    finishedAt: '2026-01-01T00:16:40Z',
  };
  const waiting = { reason: 'CrashLoopBackOff' };

  it.each([
    ['revokes', 'runs again', { running: { startedAt: '2026-01-01T00:16:42Z' } }, {}],
    ['revokes', 'waits to run again', { waiting }, { terminated: end }],
    ['revokes', 'ended in the second in which it began', { terminated: end }, {}],
    ['leaves', 'still runs', { running: { startedAt: '2026-01-01T00:16:39Z' } }, {}],
    ['leaves', 'was lost', { waiting }, { terminated: { reason: 'ContainerStatusUnknown' } }],
  ])('%s a silent session whose container %s', async (does, _, state, lastState) => {
    const { reports } = world.leader();
    const job = await world.podWith('left', 'job');
    world.crash(job);
    await world.status(job, {
      containerStatuses: [{ ...world.containerStatus(state), lastState }],
    });
    await world.time.advance(3 * A_SWEEP_MS);
    expect(revocations(reports)).toHaveLength(does === 'revokes' ? 1 : 0);
  });

  it('revokes a silent session of which the clocks say nothing, when its container has ended', async () => {
    const { reports } = world.leader();
    const job = await world.podWith('left', 'job');
    await world.time.advance(5_000);
    world.crash(job);
    // The clock of the node is far ahead at the end.
    await world.reportEnd(job, { finishedAt: seconds(job.host.wall() + 3_600_000) });
    await world.time.advance(SOON_MS);
    expect(reports.map(({ type }) => type)).toEqual(['doubtful']);
    await world.time.advance(3 * A_SWEEP_MS);
    expect(revocations(reports)).toHaveLength(1);
    expect(world.leases('lock')).toEqual([]);
  });

  it.each([
    ['made shorter by hand', 1],
    ['taken away by hand', null],
  ])(
    'goes by the longest ttl that it knows of a session, not by one that was %s',
    async (_, seconds) => {
      const { reports } = world.leader();
      const slow = world.process('slow', '', undefined, 3_600);
      await world.time.settled(slow.leasehold.lock('kept').acquire());
      const name = world.lease('kept')?.spec?.holderIdentity ?? '';
      await world.time.advance(A_SWEEP_MS);
      await world.patchLease(name, { spec: { leaseDurationSeconds: seconds } });
      // It renews every 20 minutes.
      slow.host.cut = true;
      await world.time.advance(3 * A_SWEEP_MS);
      expect(revocations(reports)).toEqual([]);
      expect(world.lease('kept')?.spec?.holderIdentity).toBe(name);
    },
  );

  it('revokes nobody who renews, whatever the clock of an API server says', async () => {
    const { reports, requests } = world.leader();
    intercept(requests, async (_, send) => ({ ...(await send()), serverTime: Infinity }));
    // It renews every 20 minutes.
    const slow = world.process('slow', '', undefined, 3_600);
    await world.time.settled(slow.leasehold.lock('kept').acquire());
    await world.time.advance(15 * A_SWEEP_MS);
    expect(revocations(reports)).toEqual([]);
  });

  it('leaves alone what a session holds that has only lost its label', async () => {
    world.leader();
    await world.holderAndWaiter();
    const { name } = world.sessionOf('holder');
    await world.patchLease(name, { metadata: { labels: { 'leasehold.dev/role': null } } });
    await world.time.advance(3 * A_SWEEP_MS);
    expect(world.lease('invoices')?.spec?.holderIdentity).toBe(name);
  });

  it('counts a session for missing from a read that has not found it, and from no list', async () => {
    const { requests } = world.leader();
    const holder = await world.podWith('left');
    const name = world.lease('left')?.spec?.holderIdentity ?? '';
    // Hidden from one sweep after the other, while its process renews it.
    await world.patchLease(name, { metadata: { labels: { 'leasehold.dev/role': null } } });
    await world.time.advance(3 * A_SWEEP_MS);
    world.crash(holder);
    await world.deleteLease(name);
    let missed = 0;
    intercept(requests, async (request, send) => {
      const outcome = await send();
      if (request.path.endsWith(`/${name}`)) missed += 1;
      return outcome;
    });
    // Its last renewal may be of this moment.
    await world.time.runUntil(() => missed > 0, A_SWEEP_MS, 'the first read that misses it');
    await world.time.advance(SOON_MS);
    expect(world.lease('left')).toBeDefined();
    await world.time.advance(A_SWEEP_MS);
    expect(missed).toBe(2);
    expect(world.lease('left')).toBeUndefined();
  });

  it('reports Leases of others that nobody renews, once, and leaves them alone', async () => {
    const { reports, requests } = world.leader();
    const elector = await world.pod('elector');
    await world.time.settled(elector.leasehold.election('controller').acquire());
    world.crash(elector);
    const before = world.lease('controller');
    await world.time.advance(3 * 3_600_000);
    let isUnreadable = true;
    intercept(requests, (request, send) => {
      const isLook = isUnreadable && request.query?.['labelSelector']?.startsWith('!') === true;
      if (isLook) isUnreadable = false;
      return isLook ? Promise.resolve(unanswered(new Error('no answer'))) : send();
    });
    await world.time.advance(3 * 3_600_000);
    expect(isUnreadable).toBe(false);
    expect(reports.filter(({ type }) => type === 'orphan')).toMatchObject([
      { type: 'orphan', lease: 'controller' },
    ]);
    expect(world.lease('controller')).toEqual(before);
  });
});
