import { findElector } from '../../harness/cluster/binaries.ts';
import type { Figure } from '../support/report.ts';
import { brownouts } from './brownout/measure.ts';
import { BUSY_SCENARIOS, busyOutages } from './busy.ts';
import { fleetOutage } from './fleet.ts';
import { longTtlFailover } from './nodes.ts';
import { shortOutages } from './outage.ts';
import { slowWrites } from './slow.ts';

const SCENARIOS: Readonly<Record<string, () => Promise<Figure[]>>> = {
  slow: slowWrites,
  outage: shortOutages,
  fleet: fleetOutage,
  nodes: longTtlFailover,
};

/** Measures whether healthy holders keep working while the API server is slow or down. Arguments select scenarios. */
export async function measure(): Promise<Figure[]> {
  const given = process.argv.slice(3);
  if (given[0] === 'brownout') return brownouts(given.slice(1));
  const names = given.length > 0 ? given : ['slow', 'outage', 'fleet', 'busy'];
  const known = [...Object.keys(SCENARIOS), 'busy', ...BUSY_SCENARIOS];
  if (names.some((name) => !known.includes(name)))
    throw new Error(`give any of ${known.join(', ')}; or brownout and its arguments`);
  // Otherwise each of many candidates would build it.
  if (names.some((name) => name in SCENARIOS)) await findElector();
  const figures: Figure[] = [];
  for (const [name, scenario] of Object.entries(SCENARIOS)) {
    if (names.includes(name)) figures.push(...(await scenario()));
  }
  const busy = BUSY_SCENARIOS.filter((name) => names.includes('busy') || names.includes(name));
  if (busy.length > 0) figures.push(...(await busyOutages(busy)));
  return figures;
}
