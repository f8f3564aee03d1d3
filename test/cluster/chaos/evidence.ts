import type { Fault, WorkerProcess } from './history.ts';
import type { Storm } from './faults.ts';
import { dueAfter, isHarmful } from './stalls.ts';

/** Everything that was recorded about a chaos run, except the workers' history files. */
export interface Evidence {
  readonly processes: readonly WorkerProcess[];
  /** Sorted by start time. */
  readonly faults: readonly Fault[];
  readonly storms: readonly Storm[];
  /** When the workers were asked to shut down. After that time, they request no more locks. */
  readonly endedAt?: number;
  /** Maximum time until the locks of an unresponsive worker are granted to others, in milliseconds. */
  readonly ttl: number;
}

export interface Violation {
  readonly rule: 'exclusion' | 'permits' | 'fence' | 'recovery' | 'error';
  readonly message: string;
  /** The affected lock and time, used to find the surrounding history lines. */
  readonly lock?: string | undefined;
  readonly at?: number | undefined;
}

/**
 * Returns the recovery limit in milliseconds. Every lock must be granted again within this time after the last fault
 * has ended.
 */
export function recoveryLimit(ttl: number): number {
  return 2 * ttl + 3_000;
}

/**
 * A period without injected faults and without long stalls of the machine. A stall is long if it could make a session
 * expire.
 */
export interface CalmPeriod {
  readonly from: number;
  /** The deadline by which the system must have recovered. */
  readonly dueAt: number;
  /** When the next fault or stall began. */
  readonly until: number;
}

/** Returns the calm (fault-free) periods in time order. The last one lasts until `Infinity`. */
export function calmPeriodsOf({ storms, faults, ttl }: Evidence): CalmPeriod[] {
  const disruptions = [...storms, ...faults.filter(isHarmful)].toSorted((a, b) => a.at - b.at);
  const calms: CalmPeriod[] = [];
  let from = 0;
  for (const [index, disruption] of disruptions.entries()) {
    from = Math.max(from, disruption.until);
    const until = disruptions[index + 1]?.at ?? Infinity;
    if (until <= from) continue;
    calms.push({ from, dueAt: dueAfter(faults, from, recoveryLimit(ttl)), until });
  }
  return calms;
}

/**
 * Returns the fault-free periods that are long enough to check recovery. In such a period, the recovery deadline comes
 * before the next fault and before the shutdown of the workers.
 */
export function checkableCalmPeriods(evidence: Evidence): CalmPeriod[] {
  const { endedAt = Infinity } = evidence;
  return calmPeriodsOf(evidence).filter(({ dueAt, until }) => dueAt <= Math.min(until, endedAt));
}
