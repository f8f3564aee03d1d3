// @module-tag long
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { sum } from '../../../harness/util/statistics.ts';
import { forAll } from '../fuzz/budget.ts';
import { CrowdedWorld } from '../support/world/crowded.ts';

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

// The full tier repeats this with its own seed.
it.each([30, 100, 200])('%i clients get through one lock in time with any seed', (size) =>
  forAll(1, [fc.noShrink(fc.noBias(fc.nat()))], (seed) => serve(new CrowdedWorld({ seed }), size)),
);
