import { describe, expect, it } from 'vitest';
import { electionAnnotations } from '../support/notes-of.ts';
import {
  soleCandidate,
  candidate,
  contested,
  type Candidate,
  leaseOf,
} from '../support/world/candidates.ts';
import { World } from '../support/world/world.ts';
import { untilAborted } from '../../../src/util/abort.ts';

const START_MS = 5_000;

function leaderOf(world: World): string | undefined {
  return leaseOf(world).spec?.holderIdentity?.replace(/_.*/, '');
}

/** Creates a candidate that starts campaigning immediately. */
function startCandidate(world: World, name: string): Candidate {
  const one = candidate(world, name);
  void one.lead().catch(() => undefined);
  return one;
}

function by(order: readonly string[]) {
  return (a: Candidate, b: Candidate): number =>
    order.indexOf(a.process.name) - order.indexOf(b.process.name);
}

describe('a rolling update', () => {
  it.each([
    ['the leader first', ['a', 'b', 'c']],
    ['the leader second', ['b', 'a', 'c']],
    ['the leader last', ['b', 'c', 'a']],
  ])('changes the leader only once when Kubernetes stops %s', async (_, order) => {
    const { world, time } = new World();
    // Alternate the network latency between 1 ms and 4 ms, so that the candidates see a change at different times. In a
    // real cluster, new Pods often see changes later than old Pods.
    let latency = 1;
    world.latency = () => (latency = latency === 1 ? 4 : 1);
    const old = [startCandidate(world, 'a')];
    await time.advance(100);
    old.push(startCandidate(world, 'b'), startCandidate(world, 'c'));
    await time.advance(60_000);
    expect(leaderOf(world)).toBe('a');
    for (const { process } of old.toSorted(by(order))) {
      startCandidate(world, `instead-of-${process.name}`);
      await time.advance(START_MS);
      await time.settled(process.close());
      await time.advance(START_MS);
    }
    expect(leaderOf(world)).toMatch(/^instead-of-/);
    expect(leaseOf(world).spec?.leaseTransitions).toBe(1);
  });
});

describe('a leader that shuts down', () => {
  it('is replaced after about 100 ms if no candidate is newer than the leader', async () => {
    const { world, time, a, waiting } = await contested(60_000);
    const endedAt = time.now;
    const closing = a.process.close();
    await time.settled(waiting);
    expect(time.now - endedAt).toBeGreaterThanOrEqual(100);
    expect(time.now - endedAt).toBeLessThan(110);
    await time.settled(closing);
    expect(electionAnnotations(leaseOf(world))).toEqual({});
  });

  it('stores the duration of its candidacy in the Lease when its abort signal stops it', async () => {
    const { world, time, process, election } = soleCandidate();
    const stop = new AbortController();
    const running = election.run(({ signal }) => untilAborted(signal), { signal: stop.signal });
    await time.advance(60_000);
    stop.abort();
    await time.settled(running);
    const lease = leaseOf(world);
    expect(electionAnnotations(lease)).toEqual({ 'leasehold.dev/stood': '60' });
    await time.settled(process.close());
  });
});
