import { describe, expect, it } from 'vitest';
import { firstAbort } from '../../../src/util/abort.ts';
import type { Leadership } from '../../../src/primitives/election/term.ts';
import { editInLoop } from '../sim/life/edit-loop.ts';
import { electionAnnotations } from '../support/notes-of.ts';
import {
  candidate,
  contested,
  withLeader,
  leaseOf,
  withoutLeader,
} from '../support/world/candidates.ts';
import { guardDenial, on, rejection } from '../support/world/helpers.ts';
import { LEASE_DURATION, RENEW_DEADLINE, RETRY_PERIOD } from '../support/world/times.ts';
import { World } from '../support/world/world.ts';

describe('an election', () => {
  it('is won by a single CREATE of a Lease in client-go format if no Lease exists', async () => {
    const { world, time, term } = await withLeader();
    expect(world.requestsOn('controller').filter((sent) => sent !== 'a watch')).toEqual([
      'a create',
    ]);
    expect(term.valid).toBe(true);
    expect(leaseOf(world).spec).toEqual({
      holderIdentity: 'a_1',
      leaseDurationSeconds: 15,
      acquireTime: expect.any(String) as string,
      renewTime: expect.any(String) as string,
      leaseTransitions: 0,
    });
    expect(leaseOf(world).metadata.labels).toBeUndefined();
    const before = world.requests.length;
    await time.advance(60_000);
    const renewals = world.requestsOn('controller', before);
    expect(renewals.length).toBeGreaterThanOrEqual(29);
    expect(renewals.every((sent) => sent === 'a replace')).toBe(true);
    expect(term.validFor).toBeGreaterThan(RENEW_DEADLINE - RETRY_PERIOD - 100);
  });

  it('replaces a dead leader after the lease duration, and not before', async () => {
    const { world, time, a, term, waiting } = await contested(60_000);
    a.process.crash();
    const crashedAt = time.now;
    const next = await time.settled(waiting, 60_000);
    const took = time.now - crashedAt;
    expect(took).toBeGreaterThan(LEASE_DURATION - RETRY_PERIOD - 100);
    expect(took).toBeLessThan(LEASE_DURATION + 1_000);
    expect(next.fence).toBeGreaterThan(term.fence);
    expect(leaseOf(world).spec).toMatchObject({ holderIdentity: 'b_1', leaseTransitions: 1 });
  });

  it('gets a new leader within milliseconds of a resignation', async () => {
    const { world, time, term, waiting } = await contested(5_000);
    const resignedAt = time.now;
    const resigning = term.resign();
    expect(term.valid).toBe(false);
    expect(term.signal.reason).toMatchObject({ code: 'ABORTED' });
    await time.settled(waiting);
    expect(time.now - resignedAt).toBeLessThan(10);
    await time.settled(resigning);
    expect(leaseOf(world).spec).toMatchObject({ holderIdentity: 'b_1', leaseTransitions: 1 });
  });

  it('retries a resignation over a new connection if the current connection is dead', async () => {
    const { time, a, term, waiting } = await contested(5_000);
    a.process.host.cut = true;
    const resigning = term.resign();
    await time.advance(100);
    a.process.host.cut = false;
    await time.settled(Promise.all([waiting, resigning]), RENEW_DEADLINE / 2);
  });

  it('keeps its next leader if a resignation is retried because its response was lost', async () => {
    const { world, time, a, b } = new World();
    const term = await time.settled(a.lead(a.election('x')));
    const next = b.lead(b.election('x'));
    await time.advance(100);
    world.injectOnce(on('a', 'replace'), { kind: 'lose-answer', after: 500 });
    await time.settled(term.resign());
    await time.advance(10_000);
    expect((await next).valid).toBe(true);
  });

  it('leaves a free Lease after a resignation if there is no other candidate', async () => {
    const { world, time, a, term } = await withLeader();
    await time.settled(term.resign());
    expect(leaseOf(world).spec).toMatchObject({ holderIdentity: '', leaseDurationSeconds: 1 });
    await time.settled(a.process.close());
    await time.advance(1);
    expect(a.process.host.timers).toBe(0);
  });

  it('reserves a transferred Lease for the named successor for one retry period', async () => {
    for (const named of ['c_1', 'nobody']) {
      const { world, time, b, term } = await withLeader();
      const c = candidate(world, 'c');
      const leaders: string[] = [];
      const stand = async (who: ReturnType<typeof candidate>): Promise<Leadership> => {
        const next = await who.lead();
        leaders.push(next.identity);
        return next;
      };
      void stand(b);
      await time.advance(1_000);
      const transferredAt = time.now;
      await time.settled(term.transfer(named));
      await time.advance(500);
      if (named === 'c_1') void stand(c);
      await time.runUntil(() => leaders.length === 1, 10_000);
      expect(leaders).toEqual([named === 'c_1' ? 'c_1' : 'b_1']);
      if (named === 'nobody') {
        expect(time.now - transferredAt).toBeGreaterThanOrEqual(RETRY_PERIOD);
        expect(time.now - transferredAt).toBeLessThan(RETRY_PERIOD + 100);
      }
      expect(electionAnnotations(leaseOf(world))).toEqual({});
    }
  });

  it("is transferred to the named successor even if the leader's abort listener also calls resign()", async () => {
    const { world, time, b, term } = await withLeader();
    const c = candidate(world, 'c');
    void b.lead();
    const wanted = c.lead();
    await time.advance(1_000);
    term.signal.addEventListener('abort', () => void term.resign(), { once: true });
    await time.settled(term.transfer('c_1'));
    await time.settled(wanted, 1_000);
    expect(world.requests.filter(on('a', 'replace'))).toHaveLength(1);
  });

  it('keeps its leader through an outage shorter than the renew deadline', async () => {
    const { world, time, a, b, term } = await withLeader();
    void b.lead();
    for (let round = 0; round < 5; round += 1) {
      await time.advance(20_000);
      await world.outage(a.process, RENEW_DEADLINE - RETRY_PERIOD - 1_500);
    }
    await time.advance(20_000);
    expect(term.valid).toBe(true);
  });

  it('ends the term of a partitioned leader at the renew deadline, before any takeover', async () => {
    const { time, a, term, waiting } = await contested(30_000);
    a.process.host.cut = true;
    const cutAt = time.now;
    await time.settled(firstAbort(term.signal));
    const lostAt = time.now;
    expect(lostAt - cutAt).toBeGreaterThan(RENEW_DEADLINE - RETRY_PERIOD - 100);
    expect(lostAt - cutAt).toBeLessThanOrEqual(RENEW_DEADLINE);
    expect(term.signal.reason).toMatchObject({ code: 'LOST' });
    await time.settled(waiting);
    expect(time.now - lostAt).toBeGreaterThanOrEqual(LEASE_DURATION - RENEW_DEADLINE);
  });

  it('keeps its leader when the labels of the Lease are edited', async () => {
    const { world, time, term } = await withLeader();
    for (let edits = 0; edits < 20; edits += 1) {
      await time.advance(700);
      world.store.editByHand('controller', { labels: { edits: String(edits) } });
    }
    expect(term.valid).toBe(true);
    expect(leaseOf(world).metadata.labels).toEqual({ edits: '19' });
  });

  it('replaces a dead leader even if the labels of the Lease keep changing', async () => {
    const { world, time, a, b } = await withLeader();
    a.process.crash();
    editInLoop(world, 'controller', () => 900);
    await time.settled(b.lead(), LEASE_DURATION + 3_000);
  });

  it('is not taken over early when leaseDurationSeconds is shortened by hand', async () => {
    const { world, a, term } = await contested(5_000);
    world.store.editByHand('controller', {}, { leaseDurationSeconds: 1 });
    // Pause the leader, so that its next renewal cannot restore the original `leaseDurationSeconds`.
    await world.pauseFor(a.process, 6_000);
    expect(term.valid).toBe(true);
    expect(leaseOf(world).spec?.holderIdentity).toBe('a_1');
  });

  it('given a takeover that the guard policy denies, retries at most once per second and reports the denial once', async () => {
    const { world, time, a, b } = await withLeader();
    a.process.crash();
    const waiting = b.lead();
    const isTaking = on('b', 'replace');
    let until: number | undefined;
    world.inject((request) => {
      if (!isTaking(request)) return undefined;
      until ??= time.now + 20_000;
      return time.now < until ? guardDenial('held') : undefined;
    });
    await time.settled(waiting, 45_000);
    expect(world.requests.filter(isTaking).length).toBeLessThanOrEqual(22);
    expect(b.process.eventsOf('api-trouble')).toHaveLength(1);
  });

  it('reports an API error once per incident, even if reads succeed in between', async () => {
    const { world, time, a, b } = await withLeader();
    a.process.crash();
    const waiting = b.lead();
    const stop = world.injectEach(on('b', 'replace'), { kind: 'refuse', status: 429 });
    await time.advance(60_000);
    expect(b.process.eventsOf('api-trouble')).toHaveLength(1);
    stop();
    await time.settled((await time.settled(waiting)).resign());
    const c = candidate(world, 'c');
    await time.settled(c.lead());
    void rejection(b.lead());
    await time.advance(10_000);
    c.process.crash();
    world.injectEach(on('b', 'replace'), { kind: 'refuse', status: 429 });
    await time.advance(60_000);
    expect(b.process.eventsOf('api-trouble')).toHaveLength(2);
  });

  it('lets a candidate lead even if the response to its successful write was lost', async () => {
    const given = new World();
    given.injectOnce(on('a', 'create'), { kind: 'lose-answer', after: 50 });
    const { world, time, a, b, term } = await withLeader(given);
    expect(world.requests.filter(on('a', 'create'))).toHaveLength(1);
    const waiting = b.lead();
    await time.advance(1_000);
    a.process.crash();
    world.injectOnce(on('b', 'replace'), { kind: 'lose-answer', after: 50 });
    const next = await time.settled(waiting, 30_000);
    expect(next.fence).toBeGreaterThan(term.fence);
    expect(leaseOf(world).spec?.leaseTransitions).toBe(1);
    await time.advance(30_000);
    expect(next.valid).toBe(true);
  });

  it("lets a candidate lead promptly even if the connection hangs after the candidate's write", async () => {
    const { world, time, term, waiting: winning } = await contested(1_000);
    world.injectOnce(on('b', 'replace'), { kind: 'lose-answer' });
    await time.settled(term.resign());
    await time.settled(winning, RENEW_DEADLINE / 2 + 500);
  });

  it('counts the renew deadline from when the takeover write was sent, not from when it was confirmed', async () => {
    const { world, time, b, term, waiting: winning } = await contested(1_000);
    let sentAt = 0;
    world.injectOnce(on('b', 'replace'), { kind: 'lose-answer', after: 3_000 }, () => {
      sentAt = time.now;
      for (const watch of b.process.requests.watches) watch.silence();
    });
    await time.settled(term.resign());
    const next = await time.settled(winning);
    b.process.host.cut = true;
    await time.settled(firstAbort(next.signal));
    expect(time.now - sentAt).toBeCloseTo(RENEW_DEADLINE);
  });

  it('releases the Lease on close() even if the response to the winning write was lost', async () => {
    const { world, time, a, b } = withoutLeader();
    world.injectOnce(on('a', 'create'), { kind: 'lose-answer', after: 2_000 });
    const campaign = rejection(a.lead());
    await time.advance(1_000);
    const next = b.lead();
    await time.settled(a.process.close());
    expect(await time.settled(campaign)).toMatchObject({ code: 'CLOSED' });
    await time.settled(next, 3_000);
  });

  it('releases the Lease on close() if an aborted acquire() still won the election', async () => {
    const { world, time, a } = withoutLeader();
    world.injectOnce(on('a', 'create'), { kind: 'slow', there: 3_000, back: 1 });
    const stop = new AbortController();
    const campaign = rejection(a.election.acquire({ signal: stop.signal }));
    await time.advance(1_000);
    stop.abort();
    await time.settled(campaign);
    await time.settled(rejection(a.election.acquire({ signal: stop.signal })));
    await time.settled(a.process.close());
    expect(leaseOf(world).spec?.holderIdentity).toBe('');
  });

  it('ends a term whose Lease was taken or deleted by hand', async () => {
    const { world, time, a, term } = await withLeader();
    const taken = { ...leaseOf(world), spec: { holderIdentity: 'thief' } };
    world.store.replace(taken, { manager: 'kubectl-edit' });
    await time.advance(RETRY_PERIOD + 100);
    expect(term.valid).toBe(false);
    expect(a.process.eventsOf('leadership-lost')[0]?.reason).toBe('taken');
    world.store.removeByHand('controller');
    const next = await time.settled(a.lead(), 1_000);
    world.store.removeByHand('controller');
    await time.advance(RETRY_PERIOD + 100);
    expect(next.signal.reason).toMatchObject({ code: 'LOST' });
  });

  it('ends a term whose Lease was freed by hand, even if the next leader has the same identity', async () => {
    const { world, time } = new World();
    const options = { identity: 'web-0' };
    // Call `acquire()` directly to skip the test's single-leader check. Two processes lead briefly here, because the
    // old leader notices the manual edit only at its next renewal.
    const term = await time.settled(candidate(world, 'a', options).election.acquire());
    const next = candidate(world, 'b', options).election.acquire();
    await time.advance(1_000);
    world.store.editByHand('controller', {}, { holderIdentity: '' });
    await time.settled(next, 1_000);
    await time.advance(RETRY_PERIOD + 100);
    expect(term.valid).toBe(false);
  });

  it('rejects a Lease that is managed by coordinated leader election', async () => {
    const { world, time } = new World();
    const lease = {
      metadata: { name: 'controller' },
      spec: { strategy: 'OldestEmulationVersion' },
    };
    world.store.create(lease, { manager: 'kube-scheduler' });
    const error = await time.settled(rejection(candidate(world, 'a').lead()));
    expect(error).toMatchObject({ code: 'FOREIGN_LEASE' });
  });

  it.each(['state', 'lock', 'session'])(
    'does not take over a same-named Lease with the role "%s", even if that Lease looks free or expired',
    async (role) => {
      const labels = { 'leasehold.dev/role': role };
      const { world, time, a } = withoutLeader();
      for (const holderIdentity of ['', 'somebody']) {
        const spec = { holderIdentity, leaseDurationSeconds: 1, leaseTransitions: 0 };
        world.store.create({ metadata: { name: 'controller', labels }, spec });
        const before = world.store.peek('controller');
        for (const use of [a.lead(), a.election.observe().next()]) {
          const error = await time.settled(rejection(use));
          expect(error).toMatchObject({ code: 'FOREIGN_LEASE' });
        }
        await time.advance(60_000);
        expect(world.store.peek('controller')).toEqual(before);
        world.store.removeByHand('controller');
      }
    },
  );

  it('is not overwritten by a counter, latch, barrier or job of the same name', async () => {
    const { world, time, b, term } = await withLeader();
    const { shared, schedules } = b.process;
    for (const use of [
      shared.counter('controller').add(1),
      shared.latch('controller', { count: 1 }).countDown(),
      shared.barrier('controller', { parties: 1 }).arrive(),
      schedules.job('controller', { every: '1m', atMost: '1m' }).tryRun(() => undefined),
    ]) {
      expect(await time.settled(rejection(use))).toMatchObject({ code: 'FOREIGN_LEASE' });
    }
    expect(term.valid).toBe(true);
    expect(leaseOf(world).spec).toMatchObject({ holderIdentity: 'a_1' });
  });

  it('is not taken from a live leader by a candidate that resumes after a long pause', async () => {
    const { world, time, b, term } = await contested(10_000);
    await world.pauseFor(b.process, 60_000);
    await time.advance(60_000);
    expect(term.valid).toBe(true);
    expect(b.election.leadership).toBeUndefined();
  });
});
