import { describe, expect, it } from 'vitest';
import { runCandidate } from './world/candidates.ts';
import { TTL } from './world/helpers.ts';
import { World } from './world/world.ts';

/** Starts the leader `a` and the candidate `b`, and returns the name of their Lease. */
async function leaderAndCandidate() {
  const { world, time } = new World();
  const a = runCandidate(world, 'a').process;
  await time.advance(1_000);
  const b = runCandidate(world, 'b').process;
  await time.advance(3_300);
  const [name = ''] = world.store.names();
  return { world, time, a, b, name };
}

describe.each([
  ['deleted', false],
  ['deleted and created again without a holder', true],
])('if the Lease of an election is %s', (_, isRecreated) => {
  function prune({ store }: World, name: string): void {
    store.removeByHand(name);
    if (isRecreated) store.create({ metadata: { name, namespace: 'default' } });
  }

  it('the leader ends its term at its next renewal and leads again, and the candidate keeps waiting', async () => {
    const { world, time, a, b, name } = await leaderAndCandidate();
    prune(world, name);
    await time.advance(2_000);
    expect([a.eventsOf('leadership-lost').length, a.eventsOf('leading').length]).toEqual([1, 2]);
    await time.advance(2 * TTL);
    expect(b.eventsOf('leading')).toEqual([]);
  });

  it('a candidate waits for leaseDuration if the leader cannot notice', async () => {
    const { world, time, a, b, name } = await leaderAndCandidate();
    a.host.cut = true;
    prune(world, name);
    await time.advance(TTL - 100);
    expect(b.eventsOf('leading')).toEqual([]);
    await time.advance(200);
    expect(b.eventsOf('leading')).toHaveLength(1);
  });

  it('a later resignation of that leader needs no further wait', async () => {
    const { world, time, a, b, name } = await leaderAndCandidate();
    prune(world, name);
    await time.advance(3_000);
    await time.settled(a.close());
    await time.advance(500);
    expect(b.eventsOf('leading')).toHaveLength(1);
  });
});
