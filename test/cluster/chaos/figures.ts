import { median } from '../../../harness/util/statistics.ts';
import type { Checker } from './checker.ts';
import { checkableCalmPeriods } from './evidence.ts';
import { isStall, stalledWithin } from './stalls.ts';
import type { GrantGap } from './grant-gaps.ts';
import { countOf, type Mode, type ModeCounts } from './tally.ts';

export interface Figures {
  /**
   * The number of times that a lock passed from one process to another. Two consecutive shared holders, such as two
   * readers, are not counted.
   */
  readonly handoffs: number;
  /** Number of sessions that ended because they were idle. */
  readonly rests: number;
  /** Counts by lock mode. */
  readonly modes: Readonly<Record<Mode, ModeCounts>>;
  readonly processes: number;
  /** Number of calls that did not acquire the lock, by outcome, such as `TIMEOUT`. */
  readonly outcomes: Readonly<Record<string, number>>;
  /** Number of faults by kind. */
  readonly faults: Readonly<Record<string, number>>;
  /** Number of fault-free periods that were long enough to check that the locks recovered. */
  readonly calms: number;
  /** The longest time from the end of a period of faults to the next grant of a lock, in milliseconds. */
  readonly slowestRecovery: number;
  readonly longestGap: GrantGap | undefined;
  /** The longest time that any call waited for a lock, in milliseconds. */
  readonly longestWait: number;
  /** How often a holder lost a lock on a lock server, by reason. */
  readonly lost: Readonly<Record<string, number>>;
  readonly costs: readonly Cost[];
}

/** The impact of one kind of fault when it was injected alone. */
interface Cost {
  readonly kind: string;
  readonly times: number;
  /**
   * The median recovery time, in milliseconds. The recovery time of one injection is the longest period in which a lock
   * had waiters but no holder. Stalls of the machine are subtracted.
   */
  readonly median: number;
  readonly worst: number;
  /** How often a process lost a lock on a lock server although the fault targeted another process. */
  readonly lost: number;
}

/**
 * A gap is a period in which a lock has waiters but no holder. A fault counts as the cause of a gap even if the gap
 * starts up to this long before the fault.
 */
const ATTRIBUTION_WINDOW_MS = 100;

/** @param checker - must have read all histories */
export function figuresOf(checker: Checker): Figures {
  const { evidence, tally, gaps } = checker;
  const { handoffs, rests, modes, outcomes, longestWait, losses } = tally;
  return {
    handoffs,
    rests,
    modes,
    outcomes,
    longestWait,
    processes: evidence.processes.length,
    calms: checkableCalmPeriods(evidence).length,
    faults: countOf(evidence.faults.map(({ kind }) => kind)),
    slowestRecovery: gaps.slowest,
    longestGap: gaps.found.toSorted((a, b) => lengthOf(b) - lengthOf(a))[0],
    lost: countOf(losses.map(({ reason }) => reason)),
    costs: costsOf(checker),
  };
}

function lengthOf({ at, until }: GrantGap): number {
  return until - at;
}

function costsOf({ evidence, gaps, tally }: Checker): Cost[] {
  const { faults, storms } = evidence;
  const singles = storms.flatMap(({ at, until, single }, index) => {
    const fault = faults.find((one) => one.at >= at && one.at <= until && !isStall(one));
    const end = (storms[index + 1]?.at ?? Infinity) - ATTRIBUTION_WINDOW_MS;
    return single && fault ? [{ fault, end }] : [];
  });
  return [...Map.groupBy(singles, ({ fault }) => fault.kind)].map(([kind, group]) => {
    const longest = group.map(({ fault, end }) =>
      gaps.found
        .filter(
          ({ at, until }) => until > fault.at && at >= fault.at - ATTRIBUTION_WINDOW_MS && at < end,
        )
        .map(({ at, until }) => until - at - stalledWithin(faults, at, until))
        .reduce((most, length) => Math.max(most, length), 0),
    );
    const lost = tally.losses.filter(({ worker, at }) =>
      group.some(({ fault, end }) => at >= fault.at && at < end && fault.target !== worker),
    );
    const [middle, worst] = [median(longest), Math.max(...longest)];
    return { kind, times: group.length, lost: lost.length, median: middle, worst };
  });
}
