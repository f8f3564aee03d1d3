import {
  isPaused,
  lastBegan,
  lastTick,
  type Plan,
  type ScheduleRecord,
  type Try,
} from './schedule.ts';

/** How long after a tick or a manual trigger the run may still start, unless the job catches up on missed ticks. */
export const MAX_START_DELAY_MS = 60_000;
/**
 * The minimum time that a retry needs. No retry starts if less time is left before the run's deadline. This is also the
 * smallest allowed `atMost`.
 */
const MIN_TRY_MS = 1_000;

/** The fields of a schedule that determine whether a tick is retried. */
type RetryFields = Pick<ScheduleRecord, 'run' | 'last' | 'pausing'>;

/** A run that is due, with the time window in which it may start. Times are Unix time in ms. */
export interface PendingRun extends Try {
  readonly tick: number;
  /** The earliest start time. */
  readonly notBefore: number;
  /** The latest start time. */
  readonly until: number;
  /** The time by which the run must end, even if its `atMost` has not passed yet. */
  readonly ends: number;
}

/** Returns the first try for a tick. Returns undefined if a run for this tick or a later tick has already started. */
export function firstTry(
  record: ScheduleRecord,
  plan: Plan,
  tick: number,
  now: number,
): PendingRun | undefined {
  if (tick <= (lastTick(record) ?? -Infinity)) return undefined;
  const began = lastBegan(record);
  return {
    tick,
    tryNumber: 1,
    retries: plan.retries,
    firstBegan: undefined,
    request: undefined,
    // The previous run's start time may be in the future if another process's clock is ahead. Use `now` in that
    // case.
    notBefore:
      plan.atLeast === 0 || began === undefined ? -Infinity : Math.min(began, now) + plan.atLeast,
    until: plan.catchUp === 'skip' ? tick + MAX_START_DELAY_MS : Infinity,
    ends: Infinity,
  };
}

/**
 * Returns the next retry of the most recently started tick. If the record shows that run as unfinished, the caller must
 * first have proven that its process is dead.
 *
 * A run is retried only if it has stored a `retries` field. Jobs without retries and version 0.1.0 do not store it.
 *
 * @returns undefined if the run succeeded, or if no retry or no time is left
 */
export function nextTry(record: RetryFields, plan: Plan): PendingRun | undefined {
  const { run, last } = record;
  const before = run ?? last;
  if (!before || before.tick !== lastTick(record)) return undefined;
  // A manually triggered run is retried even while the job is paused.
  if (isPaused(record) && before.request === undefined) return undefined;
  if (!run && (last?.outcome === 'done' || last?.outcome === 'timed-out')) return undefined;
  const { tick, tryNumber, retries, request, began } = before;
  if (tryNumber > Math.min(retries, plan.retries)) return undefined;
  const firstBegan = before.firstBegan ?? began;
  const ends = firstBegan + plan.atMost;
  const until = ends - MIN_TRY_MS;
  // A failed run is retried after the backoff. A crashed run is retried at least one TTL after its start. A run that
  // its own process stopped is retried immediately.
  const afterFailure = last?.outcome === 'failed' ? plan.backoff * 2 ** (tryNumber - 1) : 0;
  const pause = run ? run.ttl * 1_000 : afterFailure;
  const endedAt = run ? began : (last?.ended ?? began);
  const notBefore = Math.max(endedAt + pause, began + plan.atLeast, tick);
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

/** The run for a manual trigger. Its tick is the current time, so that it does not use up a scheduled tick. */
export function requestedRun(
  record: ScheduleRecord,
  plan: Plan,
  now: number,
): PendingRun | undefined {
  const { request } = record;
  if (!request || now - request.at > MAX_START_DELAY_MS) return undefined;
  const notBefore = (lastTick(record) ?? -Infinity) + 1;
  return {
    tick: Math.floor(Math.max(now, notBefore)),
    tryNumber: 1,
    retries: plan.retries,
    firstBegan: undefined,
    request: request.id,
    notBefore,
    until: request.at + MAX_START_DELAY_MS,
    ends: Infinity,
  };
}
