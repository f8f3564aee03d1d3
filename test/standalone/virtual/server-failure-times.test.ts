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

const DEFAULT_TTL = { ttl: 15 };

function expectBetween(value: number, min: number, max: number): void {
  expect(value).toBeGreaterThanOrEqual(min);
  expect(value).toBeLessThanOrEqual(max);
}

// These are the times in docs/guides/lock-server.md and docs/operations/control-plane.md. The delays place the failure at
// different points between two heartbeats.
describe.each([9_000, 12_000, 14_900, 15_100])(
  'a failure %i ms after a lock server granted a lock',
  (delay) => {
    async function beforeFailure() {
      const world = await withHolder(DEFAULT_TTL);
      await world.time.advance(delay);
      return world;
    }

    it("frees a crashed client's lock within 50 s", async () => {
      const { world, a, b } = await beforeFailure();
      a.crash();
      expectBetween((await world.timed(acquire(b))).took, 36_000, 50_000);
    });

    it("delays callers by up to 20 s if a force-deleted server's token has expired", async () => {
      const { world, time, first, b } = await beforeFailure();
      world.serve('second', DEFAULT_TTL);
      world.injectEach(on('first'), { kind: 'refuse', status: 401, reason: 'Unauthorized' });
      const from = time.now;
      first.handOver();
      await time.advance(2_000);
      first.process.crash();
      deleteSessions(world, first.process);
      await time.settled(acquire(b, FREE_LOCK));
      expectBetween(time.now - from, 15_000, 20_000);
    });

    it('delays callers by about 15 s and loses no lock if the server crashes without proof', async () => {
      const { world, time, first, b, held } = await beforeFailure();
      await world.serveFor('second', 1_500, DEFAULT_TTL);
      first.process.crash();
      expectBetween((await world.timed(acquire(b, FREE_LOCK))).took, 9_000, 16_500);
      await time.advance(45_000);
      expect(held.valid).toBe(true);
    });

    it('blocks the partition for 45 to 50 s after the takeover if server and client both crash', async () => {
      const { world, time, first, a, b } = await beforeFailure();
      await world.serveFor('second', 1_500, DEFAULT_TTL);
      a.crash();
      world.crash(first);
      const from = time.now;
      const waits = [acquire(b), acquire(b, FREE_LOCK)].map((next) =>
        next.then(() => time.now - from),
      );
      for (const took of await time.settled(Promise.all(waits)))
        expectBetween(took, 45_000, 50_000);
    });

    it('ends partitions after 7 to 12 s and locks within another 36 s if the API server is down', async () => {
      const { time, controlPlane, first, held } = await beforeFailure();
      const from = time.now;
      for (const server of controlPlane.servers) server.stop();
      await time.settled(firstAbort(held.signal));
      const { at } = must(first.process.eventsOf('shard-ended').at(-1));
      expectBetween(at - from, 7_000, 12_000);
      expectBetween(time.now - at, 27_000, 36_000);
    });

    it("ends a disconnected client's lock after 27 to 36 s, and is reported within 23 s", async () => {
      const { world, time, a, held } = await beforeFailure();
      const from = time.now;
      world.cutOff(a);
      void acquire(a, FREE_LOCK);
      await time.settled(firstAbort(held.signal));
      expectBetween(time.now - from, 27_000, 36_000);
      expectBetween(must(a.eventsOf('server-trouble')[0]).at - from, 11_000, 23_000);
    });
  },
);
