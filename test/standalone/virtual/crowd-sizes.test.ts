// @module-tag long
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { sum } from '../../../harness/util/statistics.ts';
import { forAll } from '../fuzz/budget.ts';
import { CrowdedWorld, SPECS } from './world/crowded.ts';

/** A little more than `npm run bench -- crowd lock:200` takes on a real server that shares two cores with its clients. */
const MAX_MS_PER_CLIENT = 150;

const CLUSTERS = {
  near: {},
  distant: { roundTripMs: 6, commitMs: 7 },
};

/** Fails unless each client takes the lock in time, and keeps its session. */
async function serve(world: CrowdedWorld, size: number): Promise<void> {
  const clients = world.spawn(size);
  const turns = Promise.all(clients.map((client) => world.turn(client)));
  await world.time.settled(turns, size * MAX_MS_PER_CLIENT);
  expect(clients.flatMap((client) => client.eventsOf('session-lost'))).toEqual([]);
}

it.each([
  { size: 30, cluster: 'near', seeds: 5 },
  { size: 100, cluster: 'near', seeds: 3 },
  { size: 200, cluster: 'near', seeds: 2 },
  { size: 100, cluster: 'distant', seeds: 3 },
] as const)(
  '$size clients of a $cluster cluster get through one lock with few tries in etcd',
  async ({ size, cluster, seeds }) => {
    const tries = [];
    for (let seed = 1; seed <= seeds; seed += 1) {
      const world = new CrowdedWorld({ seed, ...CLUSTERS[cluster] });
      await serve(world, size);
      tries.push(world.tries / size);
    }
    // Only the mean has a limit, because a few seeds need three times the usual tries.
    expect(sum(tries) / seeds).toBeLessThan(8);
  },
);

const SHARED = { readers: SPECS.readers, semaphore: { ...SPECS.semaphore, of: 10 } };

it.each(['readers', 'semaphore'] as const)(
  '20 connected clients get through %s within 650 ms on average',
  async (kind) => {
    const times = [];
    for (let seed = 1; seed <= 6; seed += 1) {
      const world = new CrowdedWorld({ seed, roundTripMs: 2, cores: 4, commitMs: 2 });
      const clients = world.spawn(20);
      for (const client of clients) await world.time.settled(client.acquire(client.name));
      const turns = clients.map((client) => world.turn(client, SHARED[kind], 50));
      times.push((await world.timed(Promise.all(turns))).took);
    }
    expect(sum(times) / times.length).toBeLessThan(650);
  },
);

it('100 readers do not keep an API server overloaded by early retries', async () => {
  const tries = [];
  for (const seed of [1, 2, 3]) {
    const world = new CrowdedWorld({ seed });
    const turns = world.spawn(100).map((client) => world.turn(client, SPECS.readers, 50));
    await world.time.settled(Promise.all(turns));
    tries.push(world.tries / 100);
  }
  expect(sum(tries) / tries.length).toBeLessThan(14);
});

// The full tier repeats this with its own seed.
it.each([30, 100, 200])('%i clients get through one lock in time with any seed', (size) =>
  forAll(1, [fc.noShrink(fc.noBias(fc.nat()))], (seed) => serve(new CrowdedWorld({ seed }), size)),
);
