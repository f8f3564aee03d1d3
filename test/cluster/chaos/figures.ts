import { median } from '../../../harness/util/statistics.ts';
import type { Checker } from './checker.ts';
import { judgedCalms } from './evidence.ts';
import { isStall, stalledWithin } from './stalls.ts';
import type { Standstill } from './standstills.ts';
import { countOf, type Mode, type ModeCounts } from './tally.ts';

export interface Figures {
  /** Holds that followed one of another process, and could not be beside it. */
  readonly handoffs: number;
  /** Sessions that ended as nobody needed them. */
  readonly rests: number;
  /** By what was asked for. */
  readonly modes: Readonly<Record<Mode, ModeCounts>>;
  readonly processes: number;
  /** What calls ended with, when not with a hold. */
  readonly outcomes: Readonly<Record<string, number>>;
  /** How many of each kind. */
  readonly faults: Readonly<Record<string, number>>;
  /** After how many of them, and of the standstills of the machine, there was calm for long enough to judge. */
  readonly calms: number;
  /** From the end of a storm to the next grant of a lock: the longest, in milliseconds. */
  readonly slowestRecovery: number;
  readonly longestStandstill: Standstill | undefined;
  /** The longest that anybody waited. */
  readonly longestWait: number;
  /** Why processes lost locks of lock servers while they held them. */
  readonly lost: Readonly<Record<string, number>>;
  readonly costs: readonly Cost[];
}

/** What one kind of fault has cost, when there was no other. */
interface Cost {
  readonly kind: string;
  readonly times: number;
  /** Of each time the longest that a wanted lock was held by nobody while the machine ran: milliseconds. */
  readonly median: number;
  readonly worst: number;
  /** Locks of lock servers that processes lost to which nothing had happened. */
  readonly lost: number;
}

/** What was under way right before a fault may look as if it came of it. */
const BEFORE_MS = 100;

/** @param checker - that has read everything */
export function figuresOf(checker: Checker): Figures {
  const { evidence, tally, standstills } = checker;
  const { handoffs, rests, modes, outcomes, longestWait, losses } = tally;
  return {
    handoffs,
    rests,
    modes,
    outcomes,
    longestWait,
    processes: evidence.processes.length,
    calms: judgedCalms(evidence).length,
    faults: countOf(evidence.faults.map(({ kind }) => kind)),
    slowestRecovery: standstills.slowest,
    longestStandstill: standstills.found.toSorted((a, b) => lengthOf(b) - lengthOf(a))[0],
    lost: countOf(losses.map(({ reason }) => reason)),
    costs: costsOf(checker),
  };
}

function lengthOf({ at, until }: Standstill): number {
  return until - at;
}

function costsOf({ evidence, standstills, tally }: Checker): Cost[] {
  const { faults, storms } = evidence;
  const singles = storms.flatMap(({ at, until, single }, index) => {
    const fault = faults.find((one) => one.at >= at && one.at <= until && !isStall(one));
    const end = (storms[index + 1]?.at ?? Infinity) - BEFORE_MS;
    return single && fault ? [{ fault, end }] : [];
  });
  return [...Map.groupBy(singles, ({ fault }) => fault.kind)].map(([kind, group]) => {
    const longest = group.map(({ fault, end }) =>
      standstills.found
        .filter(({ at, until }) => until > fault.at && at >= fault.at - BEFORE_MS && at < end)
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
