// @module-tag long
import { expect, it } from 'vitest';
import { renderFailure } from './report.ts';
import { simulate } from './simulate.ts';

/** Seeds that have found a defect. See "Seeds" in CONTRIBUTING.md. */
const FAILED_SEEDS = [
  {
    seed: 245516921,
    scenario: 'servers',
    rule: 'a pause of the process does not count as latency',
  },
  { seed: 100001, scenario: 'availability', rule: 'a connection that has just responded works' },
  { seed: 100055, scenario: 'outages', rule: 'overdue requests share a timer' },
  { seed: 100067, scenario: 'outages', rule: 'overdue requests share a timer' },
  { seed: 71, scenario: 'servers', rule: 'a slow response delays the detection of an outage' },
  { seed: 101815, scenario: 'permits', rule: 'one read for each call is not a hot loop' },
  { seed: 100082, scenario: 'tick-fates', rule: 'a rollback after a pause keeps its tick listed' },
];

for (const { seed, scenario, rule } of FAILED_SEEDS) {
  it(`${scenario}, seed ${seed}: ${rule}`, async () => {
    const { failure } = await simulate(seed, scenario);
    expect(failure && renderFailure(failure, 200)).toBeUndefined();
  });
}
