import {
  isPaused,
  lastBegan,
  lastTick,
  type Plan,
  type ScheduleRecord,
  type Try,
} from './schedule.ts';

/** For how long after a tick or a request the run may begin, unless missed ticks are run late. */
export const LATE_MS = 60_000;
/** A try that has less time than this is not worth its start. It is also the least `atMost`. */
const SHORTEST_TRY_MS = 1_000;

/** What tells whether a tick is tried again. */
type Tried = Pick<ScheduleRecord, 'run' | 'last' | 'pausing'>;

/** A reason to begin a run. Times are milliseconds since the epoch. */
export interface Occasion extends Try {
  readonly tick: number;
  /** The run may not begin sooner. */
  readonly notBefore: number;
  /** The run may not begin later. */
  readonly until: number;
  /** When the time of the run is up, besides `atMost`. */
  readonly ends: number;
}

/** The first try of a tick. Undefined if a run of it or of a later tick has begun. */
export function firstTry(
  record: ScheduleRecord,
  plan: Plan,
  tick: number,
  now: number,
): Occasion | undefined {
  if (tick <= (lastTick(record) ?? -Infinity)) return undefined;
  const began = lastBegan(record);
  return {
    tick,
    tryNumber: 1,
    retries: plan.retries,
    firstBegan: undefined,
    request: undefined,
    // The clock of the process that began it may be ahead.
    notBefore:
      plan.atLeast === 0 || began === undefined ? -Infinity : Math.min(began, now) + plan.atLeast,
    until: plan.catchUp === 'skip' ? tick + LATE_MS : Infinity,
    ends: Infinity,
  };
}

/**
 * The next try of the latest tick that was begun. If its run has not ended, its process must be dead.
 *
 * Runs of programs that do not ask for retries, or of version 0.1.0, state none, so they are never repeated.
 *
 * @returns undefined if the run was done, or if no try or no time is left
 */
export function nextTry(record: Tried, plan: Plan): Occasion | undefined {
  const { run, last } = record;
  const before = run ?? last;
  if (!before || before.tick !== lastTick(record)) return undefined;
  // What a person has triggered runs also while the job is paused.
  if (isPaused(record) && before.request === undefined) return undefined;
  if (!run && (last?.outcome === 'done' || last?.outcome === 'timed-out')) return undefined;
  const { tick, tryNumber, retries, request, began } = before;
  if (tryNumber > Math.min(retries, plan.retries)) return undefined;
  const firstBegan = before.firstBegan ?? began;
  const ends = firstBegan + plan.atMost;
  const until = ends - SHORTEST_TRY_MS;
  // No death is looked for sooner than a ttl after the begin. A run that its process has stopped can go on at once.
  const afterFailure = last?.outcome === 'failed' ? plan.backoff * 2 ** (tryNumber - 1) : 0;
  const pause = run ? run.ttl * 1_000 : afterFailure;
  const over = run ? began : (last?.ended ?? began);
  const notBefore = Math.max(over + pause, began + plan.atLeast, tick);
  if (notBefore >= until) return undefined;
  return {
    tick,
    tryNumber: tryNumber + 1,
    retries,
    firstBegan,
    request,
    notBefore,
    until,
    ends,
  };
}

/** The run that somebody has asked for. Its tick is the present time, so that no tick of the schedule is taken for it. */
export function requestedRun(
  record: ScheduleRecord,
  plan: Plan,
  now: number,
): Occasion | undefined {
  const { request } = record;
  if (!request || now - request.at > LATE_MS) return undefined;
  const notBefore = (lastTick(record) ?? -Infinity) + 1;
  return {
    tick: Math.floor(Math.max(now, notBefore)),
    tryNumber: 1,
    retries: plan.retries,
    firstBegan: undefined,
    request: request.id,
    notBefore,
    until: request.at + LATE_MS,
    ends: Infinity,
  };
}
