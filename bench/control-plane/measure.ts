import { findElector } from '../../harness/cluster/binaries.ts';
import type { Figure } from '../report.ts';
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
  const names = given.length > 0 ? given : ['slow', 'outage', 'fleet'];
  if (names.some((name) => !(name in SCENARIOS)))
    throw new Error(`give any of ${Object.keys(SCENARIOS).join(', ')}`);
  // Otherwise each of many candidates would build it.
  await findElector();
  const figures: Figure[] = [];
  for (const [name, scenario] of Object.entries(SCENARIOS)) {
    if (names.includes(name)) figures.push(...(await scenario()));
  }
  return figures;
}
