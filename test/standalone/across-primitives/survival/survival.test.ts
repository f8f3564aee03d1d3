import { describe, it } from 'vitest';
import type { Environment } from './rollout.ts';
import { reschedule, rollOut, survive } from './scenarios.ts';
import {
  bothWays,
  DEFAULT_TTL,
  faultTable,
  LONG_TTL,
  SCHEDULE_TABLE,
  SETTINGS_TABLE,
  TTL_TABLE,
} from './tables.ts';

/**
 * `SURVIVAL=all` runs every cell. By default, only the hardest environment runs: a long TTL without the operator, where
 * short-lived processes only meet crashes.
 */
const RUNS_ALL = process.env.SURVIVAL === 'all';

function defineCells(environment: Environment): void {
  const { ttl, hasOperator, isShortLived } = environment;
  const otherTtl = ttl === LONG_TTL ? DEFAULT_TTL : LONG_TTL;

  for (const [name, driver, { death, provenDeath }] of faultTable(ttl)) {
    it(`${name} survives a crash`, { tags: 'long' }, () =>
      survive(environment, driver, 'crash', hasOperator ? provenDeath : death),
    );
  }
  if (isShortLived && !RUNS_ALL) return;
  for (const [name, driver, { shutdown, failover }] of faultTable(ttl)) {
    it(`${name} survives SIGTERM`, { tags: 'long' }, () =>
      survive(environment, driver, 'shutdown', shutdown),
    );
    it(`${name} survives a silent failover`, { tags: 'long' }, () =>
      survive(environment, driver, 'failover', failover),
    );
  }
  // A lost node leaves the operator without proof. The holder still runs, so a takeover by the wrong TTL would overlap it.
  for (const [name, driver, { death }] of hasOperator ? faultTable(ttl, otherTtl) : []) {
    it(`${name} survives a lost node while the TTLs differ`, () =>
      survive(environment, driver, 'lostNode', death, otherTtl));
  }
  for (const [name, driver, procedure] of TTL_TABLE) {
    it(`${name} survives a rollout of the other TTL`, { tags: 'long' }, () =>
      rollOut(environment, driver, [{ ttl }, { ttl: otherTtl }], procedure),
    );
  }
  for (const [name, driver, low, high, procedure] of SETTINGS_TABLE) {
    for (const { title, settings } of bothWays(ttl, low, high))
      it(`${name} survives ${title}`, { tags: 'long' }, () =>
        rollOut(environment, driver, settings, procedure),
      );
  }
  // `catchUp` does not apply to `tryRun`, which always runs the latest tick.
  if (isShortLived) return;
  for (const { title, settings } of SCHEDULE_TABLE.flatMap((pair) => bothWays(ttl, ...pair)))
    it(`nightly job does not run again at ${title}`, () => reschedule(environment, settings));
}

describe.each(RUNS_ALL ? [DEFAULT_TTL, LONG_TTL] : [LONG_TTL])('TTL %i ms', (ttl) => {
  describe.each(RUNS_ALL ? ['operator', 'no operator'] : ['no operator'])('%s', (operator) => {
    describe.each(['long-lived', 'short-lived'])('%s', (lifetime) => {
      defineCells({
        ttl,
        hasOperator: operator === 'operator',
        isShortLived: lifetime === 'short-lived',
      });
    });
  });
});
