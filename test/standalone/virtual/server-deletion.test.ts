import { expect, describe, it } from 'vitest';
import { PARTITIONS, partitionOf } from '../../../src/lock-server/server/messages.ts';
import type { SentRequest } from '../sim/world/network.ts';
import { deleteSessions, must, on } from './world/helpers.ts';
import { SERVICE, ServerWorld, acquire } from './world/lock-servers.ts';

/** One lock in each partition. */
const LOCKS = Array.from({ length: PARTITIONS }, (_, partition) =>
  must(
    Array.from({ length: 1_000 }, (_, n) => `order-${String(n)}`).find(
      (name) => partitionOf(name) === partition,
    ),
  ),
);

/** Those of them that the first server has. */
function ofFirst({ store }: ServerWorld): string[] {
  return LOCKS.filter((_, partition) => {
    const owner = store.peek(`${SERVICE}.server.shard-${String(partition)}`);
    return owner?.spec?.holderIdentity?.startsWith('first-') === true;
  });
}

it('a lock server that ends hands over one part after the other, and serves the rest meanwhile', async () => {
  const { world, time, a } = new ServerWorld();
  const first = world.serve('first');
  await world.serveFor('second', 5_000);
  const last = must(ofFirst(world).at(-1));
  await world.passOn(acquire(a, last));
  first.handOver();
  await time.runUntil(() => ofFirst(world).length < PARTITIONS / 2, 1_000);
  await time.settled(acquire(a, last), 20);
  expect(ofFirst(world)).toContain(last);
  await time.runUntil(() => ofFirst(world).length === 0, 500);
});

describe('a lock server whose Pod is deleted by force', () => {
  it.each([
    ['before', 0, 300],
    ['after', 300, 0],
  ])(
    'is followed at once if its session goes %s the kubelet tells it to end, and so is one that has just begun',
    async (_, collectedAfter, toldAfter) => {
      const { world, time, a } = new ServerWorld();
      const [first, second] = [world.serve('first'), world.serve('second')];
      await world.serveFor('third', 5_000);
      const held = await time.settled(Promise.all(LOCKS.map((lock) => acquire(a, lock))));
      world.crash(first);
      await time.advance(500);
      await world.serveFor('fourth', 100);
      const deletedAt = time.now;
      time.schedule(collectedAfter, () => deleteSessions(world, second.process));
      time.schedule(toldAfter, () => second.handOver());
      time.schedule(toldAfter + 2_000, () => second.process.crash());
      // The one that has just begun rests for two seconds before it takes parts over from others.
      await time.advance(1_000);
      const others = LOCKS.map((lock) => acquire(world.client(`c-${lock}`), lock));
      await time.settled(Promise.all(held.map((one) => one.release())));
      await time.settled(Promise.all(others), 200);
      expect(time.now - deletedAt).toBeLessThan(1_500);
      expect(a.eventsOf('lost')).toEqual([]);
      // Others would leave parts to it if it joined again.
      expect(second.process.eventsOf('member-joined')).toHaveLength(1);
    },
  );

  it('has released its part before it is killed, although the next one is too busy to ask for it', async () => {
    const { world, time, a } = new ServerWorld();
    const [first, second] = [world.serve('first'), world.serve('second')];
    await time.advance(5_000);
    second.process.host.pause();
    first.handOver();
    await time.advance(2_000);
    first.process.crash();
    second.process.host.resume();
    await time.settled(Promise.all(LOCKS.map((lock) => acquire(a, lock))), 1_500);
  });

  it('is followed after one ttl if its token ends in mid-handover, although a new server begins meanwhile', async () => {
    const { world, time, a } = new ServerWorld();
    const first = world.serve('first');
    await world.serveFor('second', 5_000);
    await time.settled(Promise.all(LOCKS.map((lock) => world.passOn(acquire(a, lock)))));
    // It leaves the group, and can write nothing after that.
    const isRefused = (request: SentRequest): boolean =>
      on('first')(request) && request.name !== `${SERVICE}.server.members`;
    world.injectEach(isRefused, { kind: 'refuse', status: 401, reason: 'Unauthorized' });
    first.handOver();
    await time.advance(100);
    deleteSessions(world, first.process);
    await time.advance(1_900);
    first.process.crash();
    world.serve('third');
    await time.settled(Promise.all(LOCKS.map((lock) => acquire(a, lock))), 4_000);
  });

  it('answers nobody when others may own its part of the locks', async () => {
    const { world, time, connections, a, b } = new ServerWorld();
    const [first, second] = [world.serve('first'), world.serve('second')];
    connections.apart.push([a.host, first.process.host], [b.host, second.process.host]);
    await time.advance(5_000);
    const [lock, other] = ofFirst(world);
    await time.settled(acquire(b, other));
    deleteSessions(world, first.process);
    await time.settled(acquire(a, lock), 100);
    let isHeldByTwo = false;
    void acquire(b, lock).then(() => (isHeldByTwo = true));
    await time.advance(1_000);
    expect(isHeldByTwo).toBe(false);
  });
});
