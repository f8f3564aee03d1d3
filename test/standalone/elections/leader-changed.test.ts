import { describe, expect, it } from 'vitest';
import type { VirtualProcess } from '../sim/world/process.ts';
import { candidate, contested, runCandidate, withLeader } from '../support/world/candidates.ts';
import { collected, outcomeOf } from '../support/world/helpers.ts';
import { LEASE_DURATION } from '../support/world/times.ts';
import { World } from '../support/world/world.ts';

function leadersReportedBy(process: VirtualProcess): (string | undefined)[] {
  return process.eventsOf('leader-changed').map(({ leader }) => leader);
}

describe('the event leader-changed of a candidate', () => {
  it('names the leader when the wait starts, and not at each renewal', async () => {
    const { a, b } = await contested(600_000);
    expect(b.process.eventsOf('leader-changed')).toMatchObject([
      { election: 'controller', leader: 'a_1' },
    ]);
    expect(leadersReportedBy(a.process)).toEqual([]);
  });

  it('follows each change while the candidate cannot lead', async () => {
    const { world, time, term, b } = await withLeader();
    const standby = runCandidate(world, 'c', { health: () => false });
    await time.advance(1_000);
    await time.settled(term.resign());
    await time.advance(1_000);
    await time.settled(b.lead());
    await time.advance(1_000);
    expect(leadersReportedBy(standby.process)).toEqual(['a_1', undefined, 'b_1']);
  });

  it('is emitted once if observe() sees the same leader', async () => {
    const { time, b } = await contested(0);
    const seen = collected(b.election.observe(), (leader) => leader?.identity ?? 'nobody');
    await time.advance(10_000);
    expect(seen).toEqual(['a_1']);
    expect(leadersReportedBy(b.process)).toEqual(['a_1']);
  });

  it('is not repeated by short campaigns during one term', async () => {
    const { time, b } = await withLeader();
    for (let campaign = 0; campaign < 3; campaign += 1) {
      const stop = new AbortController();
      void outcomeOf(b.election.acquire({ signal: stop.signal }));
      await time.advance(1_000);
      stop.abort();
      await time.advance(1_000);
    }
    expect(leadersReportedBy(b.process)).toEqual(['a_1']);
  });

  it('names a former leader again after a term of this candidate', async () => {
    const { world, time } = new World();
    const a = runCandidate(world, 'a');
    await time.advance(1_000);
    const b = runCandidate(world, 'b');
    for (const { election } of [a, b]) {
      await time.advance(5_000);
      await time.settled(election.resign());
    }
    await time.advance(5_000);
    expect(leadersReportedBy(b.process).filter(Boolean)).toEqual(['a_1', 'a_1']);
  });

  it('does not name this candidate while the Lease still has its lost term', async () => {
    const { world, time } = new World();
    let isHealthy = true;
    const a = candidate(world, 'a', { health: () => isHealthy });
    const term = await time.settled(a.lead());
    isHealthy = false;
    await time.advance(2 * LEASE_DURATION);
    expect(term.valid).toBe(false);
    void a.lead();
    await time.advance(LEASE_DURATION);
    expect(world.store.peek('controller')?.spec?.holderIdentity).toBe('a_1');
    expect(leadersReportedBy(a.process)).toEqual([]);
  });
});
