import * as fc from 'fast-check';
import { expect, it, vi } from 'vitest';
import { seeded } from '../../../harness/util/random.ts';
import { TestCluster } from '../../../src/testing/index.ts';
import { forAll } from '../fuzz/budget.ts';
import { plans } from './caller-plans.ts';
import { Scenario, type Connect, type Traits } from './caller-scenario.ts';
import { SERVICE } from './protected-work.ts';

/** A property test of whole programs. */
export function testCallers(connect: Connect, traits: Traits = {}): void {
  const { hasServer = false, isReentrant = false } = traits;
  it('generated callers lose no update, pass no fence with stale data, and leave the lock free', () =>
    forAll(
      20,
      [plans(isReentrant), plans(isReentrant), fc.boolean(), fc.noShrink(fc.nat())],
      async (first, second, sharesProcess, seed) => {
        // A test cluster takes its jitter from `Math.random`, and a failure must be reproducible.
        const random = vi.spyOn(Math, 'random').mockImplementation(seeded(seed));
        try {
          await using cluster = new TestCluster();
          if (hasServer) cluster.server(SERVICE);
          const scenario = new Scenario(cluster, connect, traits);
          expect(await scenario.run(first, second, sharesProcess)).toEqual([]);
        } finally {
          random.mockRestore();
        }
      },
    ));
}
