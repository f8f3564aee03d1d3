import { expect, it } from 'vitest';
import { renderFailure } from './report.ts';
import { DEFAULT_SCENARIOS } from './scenarios/defaults.ts';
import { simulate } from './simulate.ts';

const SCENARIOS = [
  ...DEFAULT_SCENARIOS.map(({ name }) => name),
  'availability',
  'busy',
  'cache-stalls',
  'deaths',
  'finalizers',
  'leader-locks',
  'outages',
  'operator',
  'pod-locks',
  'jobs',
  'shards',
  'shared',
  'reservations',
  'busy-permits',
  'rests',
  'rollouts',
  'extending',
  'stalled',
  'tick-fates',
];

// Runs one seed of each scenario. `replay.cluster.test.ts` and `npm run sim` run more seeds.
for (const scenario of SCENARIOS) {
  const tags = scenario === 'locks' ? [] : ['long'];
  it(`${scenario}: violates no invariant under injected faults`, { tags }, async () => {
    const { failure } = await simulate(1, scenario);
    expect(failure && renderFailure(failure, 200)).toBeUndefined();
  });
}

// A seed of this scenario draws only some of its faults and one of its TTLs.
it.each(Array.from({ length: 19 }, (_, index) => index + 2))(
  'availability, seed %i: a healthy holder loses nothing',
  { tags: 'long' },
  async (seed) => {
    const { failure } = await simulate(seed, 'availability');
    expect(failure && renderFailure(failure, 200)).toBeUndefined();
  },
);
