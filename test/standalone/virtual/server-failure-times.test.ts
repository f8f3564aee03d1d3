import { describe, expect, it } from 'vitest';
import { partitionOf } from '../../../src/lock-server/server/messages.ts';
import { firstAbort } from '../../../src/util/abort.ts';
import { deleteSessions, must, on } from './world/helpers.ts';
import { LOCK, acquire, withHolder } from './world/lock-servers.ts';

/** A free lock in the same partition as the held lock. */
const FREE_LOCK = must(
  Array.from({ length: 1_000 }, (_, n) => `free-${String(n)}`).find(
    (name) => partitionOf(name) === partitionOf(LOCK),
  ),
);

function expectBetween(value: number, min: number, max: number): void {
  expect(value).toBeGreaterThanOrEqual(min);
  expect(value).toBeLessThanOrEqual(max);
}

// These are the times under "When something fails" in docs/guides/lock-server.md. The delays place the failure at
// different points between two heartbeats.
describe.each([3_000, 4_000, 4_900, 5_100])(
  'a failure %i ms after a lock server granted a lock',
  (delay) => {
    async function beforeFailure() {
      const world = await withHolder();
      await world.time.advance(delay);
      return world;
    }

    it("frees a crashed client's lock within 17 s", async () => {
      const { world, a, b } = await beforeFailure();
      a.crash();
      expectBetween((await world.timed(acquire(b))).took, 12_000, 17_000);
    });

    it("delays callers by up to 10 s if a force-deleted server's token has expired", async () => {
      const { world, time, first, b } = await beforeFailure();
      world.serve('second');
      world.injectEach(on('first'), { kind: 'refuse', status: 401, reason: 'Unauthorized' });
      const from = time.now;
      first.handOver();
      await time.advance(2_000);
      first.process.crash();
      deleteSessions(world, first.process);
      await time.settled(acquire(b, FREE_LOCK));
      expectBetween(time.now - from, 5_000, 10_000);
    });

    it('delays callers by about 5 s and loses no lock if the server crashes without proof', async () => {
      const { world, time, first, b, held } = await beforeFailure();
      await world.serveFor('second', 1_500);
      first.process.crash();
      expectBetween((await world.timed(acquire(b, FREE_LOCK))).took, 3_000, 5_500);
      await time.advance(15_000);
      expect(held.valid).toBe(true);
    });

    it('blocks the partition for 15 to 17 s after the takeover if server and client both crash', async () => {
      const { world, time, first, a, b } = await beforeFailure();
      await world.serveFor('second', 1_500);
      a.crash();
      world.crash(first);
      const from = time.now;
      const waits = [acquire(b), acquire(b, FREE_LOCK)].map((next) =>
        next.then(() => time.now - from),
      );
      for (const took of await time.settled(Promise.all(waits)))
        expectBetween(took, 15_000, 17_000);
    });

    it('ends partitions after 2 to 4 s and locks within another 12 s if the API server is down', async () => {
      const { time, controlPlane, first, held } = await beforeFailure();
      const from = time.now;
      for (const server of controlPlane.servers) server.stop();
      await time.settled(firstAbort(held.signal));
      const { at } = must(first.process.eventsOf('shard-ended').at(-1));
      expectBetween(at - from, 2_000, 4_000);
      expectBetween(time.now - at, 9_000, 12_000);
    });

    it("ends a disconnected client's lock after 9 to 12 s, and is reported within 10 s", async () => {
      const { world, time, a, held } = await beforeFailure();
      const from = time.now;
      world.cutOff(a);
      void acquire(a, FREE_LOCK);
      await time.settled(firstAbort(held.signal));
      expectBetween(time.now - from, 9_000, 12_000);
      expectBetween(must(a.eventsOf('server-trouble')[0]).at - from, 5_000, 10_000);
    });
  },
);
