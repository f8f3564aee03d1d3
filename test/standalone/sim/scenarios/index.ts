import type { Scenario } from '../scenario.ts';
import { availability } from './availability.ts';
import { busyPermits } from './busy-permits.ts';
import { doubt } from './doubt.ts';
import { jobs } from './jobs.ts';
import { operator } from './operator.ts';
import { podLocks } from './pod-locks.ts';
import {
  busy,
  cacheStalls,
  DEFAULT_SCENARIOS,
  failovers,
  finalizers,
  leaderLocks,
  limits,
  rests,
} from './defaults.ts';
import { outages } from './outages.ts';
import { extending, stalled } from './patch-streams.ts';
import { crowd, deaths, fullQueue } from './queues.ts';
import { recoveries } from './recoveries.ts';
import { reservations } from './reservations.ts';
import { rollouts } from './rollouts.ts';
import { shards } from './shards.ts';
import { shared } from './shared.ts';
import { tickFates } from './tick-fates.ts';

/** Scenarios that run only if they are selected by name. */
const OPT_IN_SCENARIOS: readonly Scenario[] = [
  availability,
  busy,
  busyPermits,
  cacheStalls,
  crowd,
  deaths,
  doubt,
  extending,
  failovers,
  finalizers,
  fullQueue,
  jobs,
  leaderLocks,
  limits,
  operator,
  outages,
  podLocks,
  recoveries,
  reservations,
  rests,
  rollouts,
  shards,
  shared,
  stalled,
  tickFates,
];

/** Returns the scenario with this name. If `name` is undefined, the seed selects the scenario. */
export function scenarioOf(seed: number, name: string | undefined): Scenario {
  if (name === undefined) {
    const turn = DEFAULT_SCENARIOS[seed % DEFAULT_SCENARIOS.length];
    if (turn) return turn;
  }
  const all = [...DEFAULT_SCENARIOS, ...OPT_IN_SCENARIOS];
  const named = all.find((scenario) => scenario.name === name);
  if (named) return named;
  const names = all.map((scenario) => scenario.name).join(', ');
  throw new Error(`there is no scenario ${String(name)}: ${names}`);
}
