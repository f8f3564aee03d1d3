import { describe, expect, it } from 'vitest';
import { candidate, runCandidate, leaseOf } from '../support/world/candidates.ts';
import { guardDenial, on, sessionOf } from '../support/world/helpers.ts';
import { RETRY_PERIOD } from '../support/world/times.ts';
import { World } from '../support/world/world.ts';

const PREEMPT_AFTER = 15_000;
const LIST = 'candidates-of-controller-';

function listLease(world: World): string {
  return world.store.names().find((name) => name.startsWith(LIST)) ?? '';
}

/** Sets up an election whose only candidate is process `a`, with the given priority. */
async function withLeaderOfPriority(
  priority: number | undefined,
  duration = 1_000,
): Promise<World> {
  const world = new World();
  runCandidate(world, 'a', priority === undefined ? {} : { priority });
  await world.time.advance(duration);
  return world;
}

describe('a candidate of higher priority', () => {
  it('takes over gracefully after preemptAfter', async () => {
    const { world, time } = await withLeaderOfPriority(1, 5_000);
    const b = runCandidate(world, 'b', { priority: 2 });
    const c = runCandidate(world, 'c', {});
    await time.advance(PREEMPT_AFTER - 200);
    expect(leaseOf(world).spec?.holderIdentity).toBe('a_1');
    await time.advance(2 * RETRY_PERIOD);
    expect(leaseOf(world).spec).toMatchObject({ holderIdentity: 'b_1', leaseTransitions: 1 });
    expect(b.process.eventsOf('preempting')).toMatchObject([{ leader: 'a_1', priority: 2 }]);
    await time.advance(300_000);
    expect(leaseOf(world).spec).toMatchObject({ holderIdentity: 'b_1', leaseTransitions: 1 });
    expect(c.process.eventsOf('leading')).toEqual([]);
  });

  it('preempts the leader with one read of the candidate list and one PATCH', async () => {
    // Start the second candidate after 5.5 s, so that its requests do not coincide with the leader's renewals every 2
    // s.
    const { world, time } = await withLeaderOfPriority(1, 5_500);
    runCandidate(world, 'b', { priority: 2 });
    await time.advance(10_000);
    const before = world.requests.length;
    await time.advance(10_000);
    expect(leaseOf(world).spec?.holderIdentity).toBe('b_1');
    const sent = world.requests.slice(before).filter(({ process }) => process === 'b');
    expect(sent.filter(({ verb }) => verb === 'patch')).toHaveLength(1);
    // One of the reads is the poll of a waiting candidate.
    expect(sent.filter(({ verb }) => verb === 'get').map(({ name }) => name)).toHaveLength(4);
  });

  it(
    'does not preempt a leader with the same priority or with none',
    { tags: 'long' },
    async () => {
      for (const priority of [2, undefined]) {
        const { world, time } = await withLeaderOfPriority(priority);
        const b = runCandidate(world, 'b', { priority: 2 });
        await time.advance(300_000);
        expect(leaseOf(world).spec).toMatchObject({ holderIdentity: 'a_1', leaseTransitions: 0 });
        expect(b.process.eventsOf('preempting')).toEqual([]);
      }
    },
  );

  it('takes over in a single transition if it has the highest priority among several candidates', async () => {
    const { world, time } = await withLeaderOfPriority(-5);
    for (const priority of [3, 9, 7]) runCandidate(world, `p${priority}`, { priority });
    await time.advance(PREEMPT_AFTER + 3 * RETRY_PERIOD);
    expect(leaseOf(world).spec).toMatchObject({ holderIdentity: 'p9_1', leaseTransitions: 1 });
  });

  it('still takes over if the candidate with the highest priority is not allowed to preempt', async () => {
    const { world, time } = await withLeaderOfPriority(1);
    const best = runCandidate(world, 'best', { priority: 9 });
    runCandidate(world, 'b', { priority: 2 });
    world.injectEach(on('best', 'patch', 'controller'), guardDenial('held'));
    await time.advance(PREEMPT_AFTER + 4 * RETRY_PERIOD);
    expect(leaseOf(world).spec?.holderIdentity).toBe('b_1');
    expect(best.process.eventsOf('preempting')).toEqual([]);
  });

  it('preempts at most once per preemptAfter', async () => {
    const { world, time } = await withLeaderOfPriority(1);
    const { election } = runCandidate(world, 'b', { priority: 2 });
    for (let round = 0; round < 20; round += 1) {
      await time.advance(15_000);
      // The high-priority candidate resigns in every round, so it has to preempt the low-priority candidate again.
      void election.resign();
    }
    const changes = leaseOf(world).spec?.leaseTransitions ?? 0;
    expect(changes).toBeGreaterThan(4);
    expect(changes).toBeLessThanOrEqual((2 * 300_000) / PREEMPT_AFTER);
  });

  it('asks the leader to resign again if its first requests were lost', async () => {
    const { world, time } = await withLeaderOfPriority(1);
    const b = runCandidate(world, 'b', { priority: 2 });
    let lost = 0;
    world.inject((request) => {
      if (!on('b', 'patch', 'controller')(request) || lost === 3) return undefined;
      lost += 1;
      return { kind: 'lose-request', after: 50 };
    });
    await time.advance(PREEMPT_AFTER + 5 * RETRY_PERIOD);
    expect(lost).toBe(3);
    expect(leaseOf(world).spec?.holderIdentity).toBe('b_1');
    expect(b.process.eventsOf('preempting')).toHaveLength(1);
  });

  it('does not affect a later leader if its resign request arrives late', async () => {
    const { world, time } = await withLeaderOfPriority(1);
    runCandidate(world, 'b', { priority: 2 });
    const c = runCandidate(world, 'c', { priority: 2 });
    world.injectOnce(on('b', 'patch', 'controller'), { kind: 'late', after: 100, lands: 60_000 });
    await time.advance(100_000);
    const { leaseTransitions } = leaseOf(world).spec ?? {};
    expect(leaseTransitions).toBe(1);
    const leading = c.election.leadership;
    expect(leading?.signal.aborted ?? false).toBe(false);
  });
});

describe('the list of candidates', () => {
  it('contains only candidates with a priority, the highest first', async () => {
    const { world, time } = new World();
    runCandidate(world, 'a', { priority: 0 });
    runCandidate(world, 'b', { priority: 7, identity: 'pod b/1 ü' });
    runCandidate(world, 'c', {});
    await time.advance(1_000);
    const observer = world.process('o').election('controller');
    const before = world.requests.length;
    expect(await time.settled(observer.candidates())).toEqual([
      { identity: 'pod b/1 ü', priority: 7 },
      { identity: 'a_1', priority: 0 },
    ]);
    const sent = world.requests.slice(before).filter(({ process }) => process === 'o');
    expect(sent.map(({ verb }) => verb)).toEqual(['get', 'get', 'get']);
  });

  it('is empty if there are no candidates', async () => {
    const { world, time } = new World();
    const election = world.process('o').election('controller');
    expect(await time.settled(election.candidates())).toEqual([]);
  });

  it('omits candidates that are unhealthy, dead, or still in their startup delay (standFor)', async () => {
    const { world, time } = new World();
    let healthy = true;
    runCandidate(world, 'a', { priority: 1, health: () => healthy });
    const b = runCandidate(world, 'b', { priority: 2 });
    runCandidate(world, 'c', { priority: 3, standFor: '60s' });
    await time.advance(10_000);
    const { election } = candidate(world, 'o');
    const listed = async (): Promise<string[]> =>
      (await time.settled(election.candidates())).map(({ identity }) => identity);
    expect(await listed()).toEqual(['b_1', 'a_1']);
    healthy = false;
    await time.advance(RETRY_PERIOD + 100);
    expect(await listed()).toEqual(['b_1']);
    b.process.crash();
    healthy = true;
    await time.advance(17_000);
    expect(await listed()).toEqual(['a_1']);
    await time.advance(60_000);
    expect(await listed()).toEqual(['c_1', 'a_1']);
  });

  it.each(['a', 'b'])(
    'drops the crashed candidate "%s" when a new candidate joins, and is deleted once it is empty',
    async (dead) => {
      const { world, time } = new World();
      const [a, b] = [
        runCandidate(world, 'a', { priority: 1 }),
        runCandidate(world, 'b', { priority: 2 }),
      ];
      const [crashing, living] = dead === 'a' ? [a, b] : [b, a];
      await time.advance(5_000);
      crashing.process.crash();
      await time.advance(60_000);
      expect(world.holders(listLease(world))).toHaveLength(2);
      const c = runCandidate(world, 'c', { priority: 3 });
      await time.advance(60_000);
      expect(world.holders(listLease(world))).toHaveLength(2);
      await time.settled(Promise.all([living.process.close(), c.process.close()]), 30_000);
      await time.advance(60_000);
      expect(listLease(world)).toBe('');
      expect(living.process.host.timers).toBe(0);
    },
  );

  it('lists a candidate again after its session was lost', async () => {
    const { world, time } = new World();
    const a = runCandidate(world, 'a', { priority: 1 });
    await time.advance(5_000);
    const session = sessionOf(world, 'a').metadata.name;
    world.store.removeByHand(session);
    await time.advance(40_000);
    expect(a.process.eventsOf('session-lost')).toHaveLength(1);
    const { election } = candidate(world, 'o');
    const listed = await time.settled(election.candidates());
    expect(listed).toEqual([{ identity: 'a_1', priority: 1 }]);
  });

  it('costs a candidate a few requests to join and one to leave', async () => {
    const { world, time } = new World();
    const sent = (of: string, since: number): string[] =>
      world.requests
        .slice(since)
        .filter(({ process, name }) => process === of && name !== 'controller')
        .map(({ verb }) => verb);
    const a = runCandidate(world, 'a', { priority: 1 });
    await time.advance(3_000);
    // The first candidate creates two Leases: its session and the candidate list. The GET and the watch then check for
    // dead candidates.
    expect(sent('a', 0)).toEqual(['create', 'create', 'get', 'watch']);
    runCandidate(world, 'b', { priority: 1 });
    await time.advance(3_000);
    const [own, ...entry] = sent('b', 0);
    expect(own).toBe('create');
    // The second candidate's CREATE fails because the candidate list exists. So the candidate updates the list instead.
    // The last GET reads the session of the first candidate.
    expect(entry).toEqual(['create', 'watch', 'replace', 'get', 'get']);
    const before = world.requests.length;
    await time.settled(a.process.close(), 5_000);
    expect(sent('a', before)).toEqual(['patch', 'remove']);
  });

  it('is not created if no candidate has a priority, and no session is created either', async () => {
    const { world, time } = new World();
    runCandidate(world, 'a', { standFor: '1s', health: () => true });
    await time.advance(60_000);
    expect(world.store.names()).toEqual(['controller']);
  });
});
