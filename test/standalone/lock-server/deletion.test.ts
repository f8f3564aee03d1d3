import { expect, describe, it } from 'vitest';
import { PARTITIONS, partitionOf } from '../../../src/lock-server/server/messages.ts';
import type { SentRequest } from '../sim/world/network.ts';
import { deleteSessions, must, on } from '../support/world/helpers.ts';
import { SERVICE, ServerWorld, acquire } from '../support/world/lock-servers.ts';

/** Lock names, indexed by partition: `LOCKS[n]` is a lock that lock servers assign to partition `n`. */
const LOCKS = Array.from({ length: PARTITIONS }, (_, partition) =>
  must(
    Array.from({ length: 1_000 }, (_, n) => `order-${n}`).find(
      (name) => partitionOf(name) === partition,
    ),
  ),
);

/** The locks in `LOCKS` whose partitions the first server owns. */
function locksOfFirstServer({ store }: ServerWorld): string[] {
  return LOCKS.filter((_, partition) => {
    const owner = store.peek(`${SERVICE}.server.shard-${partition}`);
    return owner?.spec?.holderIdentity?.startsWith('first-') === true;
  });
}

it('a lock server that shuts down hands over one partition at a time, and keeps serving the rest', async () => {
  const { world, time, a } = new ServerWorld();
  const first = world.serve('first');
  await world.serveFor('second', 5_000);
  const last = must(locksOfFirstServer(world).at(-1));
  await world.acquireAndRelease(acquire(a, last));
  first.handOver();
  await time.runUntil(() => locksOfFirstServer(world).length < PARTITIONS / 2, 1_000);
  await time.settled(acquire(a, last), 20);
  expect(locksOfFirstServer(world)).toContain(last);
  await time.runUntil(() => locksOfFirstServer(world).length === 0, 500);
});

describe('a lock server whose Pod is deleted by force', () => {
  it.each([
    ['before', 0, 300],
    ['after', 300, 0],
  ])(
    'is replaced immediately, even while another server is starting (session deleted %s SIGTERM)',
    { tags: 'long' },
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
      // A new server waits two seconds before taking partitions from running servers. Advance by only one second, so
      // that the fourth server is still waiting.
      await time.advance(1_000);
      const others = LOCKS.map((lock) => acquire(world.client(`c-${lock}`), lock));
      await time.settled(Promise.all(held.map((one) => one.release())));
      await time.settled(Promise.all(others), 200);
      expect(time.now - deletedAt).toBeLessThan(1_500);
      expect(a.eventsOf('lost')).toEqual([]);
      // The server of the deleted Pod must not rejoin the group of lock servers. Otherwise the other servers would
      // assign partitions to that server again.
      expect(second.process.eventsOf('member-joined')).toHaveLength(1);
    },
  );

  it('releases its partitions before it is killed, even if the next owner is paused', async () => {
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

  it('is replaced even if its ServiceAccount token expires during the handover and a new server starts', async () => {
    const { world, time, a } = new ServerWorld();
    const first = world.serve('first');
    await world.serveFor('second', 5_000);
    await time.settled(Promise.all(LOCKS.map((lock) => world.acquireAndRelease(acquire(a, lock)))));
    // Simulate a ServiceAccount token that expires right after the server has left the group of lock servers. Reject
    // all requests of this server, except requests for the group's Lease.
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

  it('stops granting locks once another server may own its partitions', async () => {
    const { world, time, connections, a, b } = new ServerWorld();
    const [first, second] = [world.serve('first'), world.serve('second')];
    connections.apart.push([a.host, first.process.host], [b.host, second.process.host]);
    await time.advance(5_000);
    const [lock, other] = locksOfFirstServer(world);
    await time.settled(acquire(b, other));
    deleteSessions(world, first.process);
    await time.settled(acquire(a, lock), 100);
    let isHeldByTwo = false;
    void acquire(b, lock).then(() => (isHeldByTwo = true));
    await time.advance(1_000);
    expect(isHeldByTwo).toBe(false);
  });
});
