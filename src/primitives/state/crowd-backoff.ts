import type { StateRecord } from '../../protocol/state.ts';

/** With fewer other writers, a further backoff would cost more time than the conflicts do. */
const MIN_OTHER_WRITERS = 10;
/** Limits the effect of a very long round trip, such as one during which the process was paused. */
const MAX_WINDOW_MS = 10_000;

/**
 * Returns the time over which a crowd spreads its retries after a conflict, or 0 if there is no crowd. Only different
 * writers prove a crowd: a few busy processes on a slow network cause as many conflicts.
 *
 * @param sinceWrites - the record's number of writes when this process began to compete
 */
export function crowdWindowMs(
  record: StateRecord,
  sinceWrites: number,
  roundTripMs: number,
): number {
  const writers = [...record.applied.values()].filter(({ at }) => at > sinceWrites).length;
  if (writers < MIN_OTHER_WRITERS) return 0;
  // The whole round trip counts, because any write between a read and its compare-and-swap causes a conflict.
  return Math.min(MAX_WINDOW_MS, (writers * roundTripMs) / 2);
}
