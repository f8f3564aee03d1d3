import type { Fault, WorkerProcess } from './history.ts';
import type { Storm } from './faults.ts';
import { dueAfter, isHarmful } from './stalls.ts';

/** All that was recorded of a run, but for its histories. */
export interface Evidence {
  readonly processes: readonly WorkerProcess[];
  /** In the order of their beginning. */
  readonly faults: readonly Fault[];
  readonly storms: readonly Storm[];
  /** When the workers were told to end: from then on they leave what they share. */
  readonly endedAt?: number;
  /** How long the silence of a worker lasts at most before others get its locks, in milliseconds. */
  readonly ttl: number;
}

export interface Violation {
  readonly rule: 'exclusion' | 'permits' | 'fence' | 'recovery' | 'error';
  readonly message: string;
  /** What it concerns, to find the lines around it. */
  readonly lock?: string | undefined;
  readonly at?: number | undefined;
}

/** What every lock may take after the last fault. */
export function recoveryLimit(ttl: number): number {
  return 2 * ttl + 3_000;
}

/** A time in which the test did no harm, and in which the machine let everybody run. */
export interface Calm {
  readonly from: number;
  /** By then everything has to be in order again. */
  readonly dueAt: number;
  /** When the next trouble began. */
  readonly until: number;
}

/** One after the other. The last one has no end. */
export function calmsOf({ storms, faults, ttl }: Evidence): Calm[] {
  const troubles = [...storms, ...faults.filter(isHarmful)].toSorted((a, b) => a.at - b.at);
  const calms: Calm[] = [];
  let from = 0;
  for (const [index, trouble] of troubles.entries()) {
    from = Math.max(from, trouble.until);
    const until = troubles[index + 1]?.at ?? Infinity;
    if (until <= from) continue;
    calms.push({ from, dueAt: dueAfter(faults, from, recoveryLimit(ttl)), until });
  }
  return calms;
}

/** Those that last long enough to judge what there is at their end, while all are still at work. */
export function judgedCalms(evidence: Evidence): Calm[] {
  const { endedAt = Infinity } = evidence;
  return calmsOf(evidence).filter(({ dueAt, until }) => dueAt <= Math.min(until, endedAt));
}
