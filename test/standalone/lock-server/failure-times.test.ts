// @module-tag long
import { describe, expect, it } from 'vitest';
import { partitionOf } from '../../../src/lock-server/server/messages.ts';
import { firstAbort } from '../../../src/util/abort.ts';
import { deleteSessions, must, on } from '../support/world/helpers.ts';
import { LOCK, acquire, withHolder } from '../support/world/lock-servers.ts';

/** A free lock in the same partition as the held lock. */
const FREE_LOCK = must(
  Array.from({ length: 1_000 }, (_, n) => `free-${n}`).find(
    (name) => partitionOf(name) === partitionOf(LOCK),
  ),
);

const DEFAULT_TTL = { ttl: 15 };

function expectBetween(value: number, min: number, max: number): void {
  expect(value).toBeGreaterThanOrEqual(min);
  expect(value).toBeLessThanOrEqual(max);
}

// These are the times in docs/guides/lock-server.md and docs/operations/production.md. The delays place the failure at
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

// This is the table "The TTL of a lock server" in docs/operations/production.md, in seconds.
describe.each([
  { ttl: 15, outage: 6.5, server: 17, client: 51, both: 65 },
  { ttl: 60, outage: 42, server: 66, client: 210, both: 270 },
  { ttl: 300, outage: 210, server: 330, client: 1_020, both: 1_260 },
])('lock servers with a TTL of $ttl s', ({ ttl, outage, server, client, both }) => {
  describe.each([0.1, 0.49, 0.51, 0.8])('and a failure %f TTLs after a grant', (fraction) => {
    async function beforeFailure() {
      const world = await withHolder({ ttl });
      await world.time.advance(fraction * ttl * 1_000);
      await world.serveFor('second', 1_500, { ttl });
      const secondsUntilGrant = async (lock: string): Promise<number> => {
        const from = world.time.now;
        await world.time.settled(acquire(world.b, lock), 5 * ttl * 1_000);
        return (world.time.now - from) / 1_000;
      };
      return Object.assign(world, { secondsUntilGrant });
    }

    it(`keep their partitions through an outage of the API server of ${outage} s`, async () => {
      const { time, controlPlane, a, held } = await beforeFailure();
      for (const one of controlPlane.servers) one.stop();
      await time.advance(outage * 1_000);
      await time.settled(acquire(a, FREE_LOCK), 100);
      expect(held.valid).toBe(true);
    });

    it(`grant free locks within ${server} s after the loss of a server`, async () => {
      const { first, held, secondsUntilGrant } = await beforeFailure();
      first.process.crash();
      expectBetween(await secondsUntilGrant(FREE_LOCK), ttl / 2, server);
      expect(held.valid).toBe(true);
    });

    it(`free the lock of a lost client within ${client} s`, async () => {
      const { a, secondsUntilGrant } = await beforeFailure();
      a.crash();
      expect(await secondsUntilGrant(FREE_LOCK)).toBeLessThan(1);
      expectBetween(await secondsUntilGrant(LOCK), 2 * ttl, client);
    });

    it(`grant free locks within ${both} s after the loss of a server and a client`, async () => {
      const { first, a, secondsUntilGrant } = await beforeFailure();
      first.process.crash();
      a.crash();
      expectBetween(await secondsUntilGrant(FREE_LOCK), 3 * ttl, both);
      expect(await secondsUntilGrant(LOCK)).toBeLessThan(1);
    });

    it('grant free locks within seconds once the sessions of both are revoked', async () => {
      const { world, first, a, secondsUntilGrant } = await beforeFailure();
      a.crash();
      world.crash(first);
      await world.time.advance(5_000);
      world.revokeSessions(a);
      expect(await secondsUntilGrant(FREE_LOCK)).toBeLessThan(5);
    });
  });
});

it.each([
  { restarts: 1, min: 900_000, max: 920_000 },
  { restarts: 2, min: 45_000, max: 65_000 },
])(
  'a lost node blocks free locks for up to $max ms after $restarts restarts that lower the TTL from 5 minutes to 15 s',
  async ({ restarts, min, max }) => {
    const { world, time, first, a, b } = await withHolder({ ttl: 300 });
    let owner = first;
    for (let restart = 0; restart < restarts; restart += 1) {
      owner.handOver();
      owner = await world.serveFor(`restart${restart}`, 910_000, DEFAULT_TTL);
    }
    await world.acquireAndRelease(acquire(a, FREE_LOCK));
    owner.process.crash();
    a.crash();
    world.serve('last', DEFAULT_TTL);
    const from = time.now;
    await time.settled(acquire(b, FREE_LOCK), 2 * max);
    expectBetween(time.now - from, min, max);
  },
);
