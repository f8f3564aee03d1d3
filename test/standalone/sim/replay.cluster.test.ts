import { createHash } from 'node:crypto';
import { expect, it } from 'vitest';
import { renderFailure } from './report.ts';
import { DEFAULT_SCENARIOS } from './scenarios/defaults.ts';
import { simulate } from './simulate.ts';
import { timelineOf } from './timeline.ts';

/** Few seeds are enough here: CI also runs a million operations of these scenarios with `npm run sim`. */
const SEEDS = 2;
/**
 * The number of seeds for each opt-in scenario. `npm run sim` runs an opt-in scenario only if `--scenario` names it.
 */
const OPT_IN_SEEDS = {
  operator: 4,
  'pod-locks': 4,
  jobs: 4,
  shards: 4,
  shared: 6,
  rests: 4,
  rollouts: 12,
};

/** `npm run sim -- --seed 2 --scenario locks` replays one run. */
it.each([
  ...DEFAULT_SCENARIOS.map(({ name }): [string, number] => [name, SEEDS]),
  ...Object.entries(OPT_IN_SEEDS),
])(
  '%s: violates no invariant, and the same seed produces the same run twice',
  async (scenario, seeds) => {
    const first = await run(1, scenario);
    expect(await run(1, scenario)).toBe(first);
    for (let seed = 2; seed <= seeds; seed += 1) {
      expect(await run(seed, scenario)).not.toBe(first);
    }
  },
);

/** Returns a hash of the timeline of a run. */
async function run(seed: number, scenario: string): Promise<string> {
  const hash = createHash('sha256');
  const { failure } = await simulate(seed, scenario, (world) => {
    // Remove the random suffix from candidate identities, because the suffix does not depend on the seed.
    for (const line of timelineOf(world)) hash.update(line.replaceAll(/_[0-9a-f]{8}\b/g, ''));
  });
  expect(failure && renderFailure(failure, 200)).toBeUndefined();
  return hash.digest('hex');
}
