import { beforeEach, describe, expect, it } from 'vitest';
import { noResponse } from '../../../src/kube/outcome.ts';
import { OperatorWorld, failures, revocations, intercept, seconds } from './operator-world.ts';

/**
 * A timeout far below the session TTL of 15 s. No session can expire this quickly. So if a waiter gets a lock within
 * this time, the operator must have freed the lock.
 */
const SOON_MS = 4_000;

let world: OperatorWorld;

beforeEach(() => {
  world = new OperatorWorld();
});

describe('the garbage collector', () => {
  const SWEEP_MS = 331_000;

  it('deletes revoked sessions after more than a TTL, and keeps live ones', async () => {
    const { reports } = world.leader();
    const { holder, next } = await world.holderAndWaiter();
    await world.die(holder);
    const held = await world.time.settled(next, SOON_MS);
    await world.time.advance(14_000);
    expect(world.isRevoked(holder)).toBe(true);
    await world.time.advance(SWEEP_MS * 2);
    expect(world.leases('session').map(({ spec }) => spec?.holderIdentity)).toEqual(['waiter']);
    expect(held.valid).toBe(true);
    expect(failures(reports)).toEqual([]);
  });

  it('revokes a session that belongs to no Pod and has not been renewed for a long time', async () => {
    const { reports } = world.leader();
    await world.podWith('kept', 'host');
    const gone = world.process('laptop', '');
    await world.time.settled(gone.leasehold.lock('left').acquire());
    world.crash(gone);
    await world.time.advance(3 * SWEEP_MS);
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
    ['revokes', 'terminated in the second in which it started', { terminated: end }, {}],
    ['keeps', 'still runs', { running: { startedAt: '2026-01-01T00:16:39Z' } }, {}],
    [
      'keeps',
      'has an unknown status',
      { waiting },
      { terminated: { reason: 'ContainerStatusUnknown' } },
    ],
  ])('%s an unrenewed session whose container %s', async (does, _, state, lastState) => {
    const { reports } = world.leader();
    const job = await world.podWith('left', 'job');
    world.crash(job);
    await world.status(job, {
      containerStatuses: [{ ...world.containerStatus(state), lastState }],
    });
    await world.time.advance(3 * SWEEP_MS);
    expect(revocations(reports)).toHaveLength(does === 'revokes' ? 1 : 0);
  });

  it('revokes an unrenewed session of a terminated container, even with clock skew on the node', async () => {
    const { reports } = world.leader();
    const job = await world.podWith('left', 'job');
    await world.time.advance(5_000);
    world.crash(job);
    // The node's clock is an hour ahead when the container terminates.
    await world.reportTermination(job, { finishedAt: seconds(job.host.wall() + 3_600_000) });
    await world.time.advance(SOON_MS);
    expect(reports.map(({ type }) => type)).toEqual(['doubtful']);
    await world.time.advance(3 * SWEEP_MS);
    expect(revocations(reports)).toHaveLength(1);
    expect(world.leases('lock')).toEqual([]);
  });

  it.each([
    ['shortened by hand', 1],
    ['removed by hand', null],
  ])(
    'does not revoke a session early if its leaseDurationSeconds was %s',
    { tags: 'long' },
    async (_, seconds) => {
      const { reports } = world.leader();
      const slow = world.process('slow', '', undefined, 3_600);
      await world.time.settled(slow.leasehold.lock('kept').acquire());
      const name = world.lease('kept')?.spec?.holderIdentity ?? '';
      await world.time.advance(SWEEP_MS);
      await world.patchLease(name, { spec: { leaseDurationSeconds: seconds } });
      // Disconnect the process. Otherwise its next renewal would write the original TTL of one hour back to the Lease.
      slow.host.cut = true;
      await world.time.advance(3 * SWEEP_MS);
      expect(revocations(reports)).toEqual([]);
      expect(world.lease('kept')?.spec?.holderIdentity).toBe(name);
    },
  );

  it("never revokes a renewing session, even if the API server's clock is wrong", async () => {
    const { reports, requests } = world.leader();
    intercept(requests, async (_, send) => ({ ...(await send()), serverTime: Infinity }));
    // With a TTL of 3,600 s, this session is renewed only every 20 minutes.
    const slow = world.process('slow', '', undefined, 3_600);
    await world.time.settled(slow.leasehold.lock('kept').acquire());
    await world.time.advance(15 * SWEEP_MS);
    expect(revocations(reports)).toEqual([]);
  });

  it('keeps the locks of a live session whose role label was removed', async () => {
    world.leader();
    await world.holderAndWaiter();
    const { name } = world.sessionOf('holder');
    await world.patchLease(name, { metadata: { labels: { 'leasehold.dev/role': null } } });
    await world.time.advance(3 * SWEEP_MS);
    expect(world.lease('invoices')?.spec?.holderIdentity).toBe(name);
  });

  it("counts a lock-delay again that was raised after its cache last saw a missing session's entry", async () => {
    const { requests } = world.leader();
    const holder = await world.podWith('left');
    const { metadata, spec } = world.lease('left') ?? {};
    const [key = '', entry = ''] =
      Object.entries(metadata?.annotations ?? {}).find(([name]) => name.startsWith('holder.')) ??
      [];
    world.crash(holder);
    await world.deleteLease(spec?.holderIdentity ?? '');
    let isRaised = false;
    intercept(requests, async (request, send) => {
      if (!isRaised && request.method === 'GET' && request.path.endsWith('/left')) {
        await world.patchLease('left', {
          metadata: { annotations: { [key]: `${entry} delay=600` } },
        });
        isRaised = true;
      }
      return send();
    });
    await world.time.runUntil(() => isRaised, 3 * SWEEP_MS, 'the read before the removal');
    await world.time.advance(SOON_MS);
    expect(world.lease('left')).toBeDefined();
    await world.time.advance(4 * SWEEP_MS);
    expect(world.lease('left')).toBeUndefined();
  });

  it('treats a session as missing only after a GET returns 404, not when a LIST omits it', async () => {
    const { requests } = world.leader();
    const holder = await world.podWith('left');
    const name = world.lease('left')?.spec?.holderIdentity ?? '';
    // The garbage collector lists sessions by their role label. Removing the label hides this live session from that
    // list.
    await world.patchLease(name, { metadata: { labels: { 'leasehold.dev/role': null } } });
    await world.time.advance(3 * SWEEP_MS);
    world.crash(holder);
    await world.deleteLease(name);
    let missed = 0;
    intercept(requests, async (request, send) => {
      const outcome = await send();
      if (request.path.endsWith(`/${name}`)) missed += 1;
      return outcome;
    });
    // The first 404 must not free the lock. The process may have renewed its session just before the session was
    // deleted, and may still be using the lock.
    await world.time.runUntil(() => missed > 0, SWEEP_MS, 'the first read that misses it');
    await world.time.advance(SOON_MS);
    expect(world.lease('left')).toBeDefined();
    await world.time.advance(SWEEP_MS);
    expect(missed).toBe(2);
    expect(world.lease('left')).toBeUndefined();
  });

  it("reports a crashed leader's election Lease as orphaned once, and leaves the Lease unchanged", async () => {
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
      return isLook ? Promise.resolve(noResponse(new Error('no response'))) : send();
    });
    await world.time.advance(3 * 3_600_000);
    expect(isUnreadable).toBe(false);
    expect(reports.filter(({ type }) => type === 'orphan')).toMatchObject([
      { type: 'orphan', lease: 'controller' },
    ]);
    expect(world.lease('controller')).toEqual(before);
  });
});
