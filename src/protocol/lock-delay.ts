import { secondsHint, milliseconds, textOfDuration, type Duration } from '../util/duration.ts';
import { MAX_LOCK_DELAY, type Entry } from './entry.ts';
import { invalid } from '../util/errors.ts';

/**
 * How long a holder's entry stays after the death of its owner, in ms. Each process counts from when it first saw the
 * death. Waiters have no lock-delay, and neither do entries that a live owner has abandoned.
 */
export function lockDelayOf({ lockDelay, seen }: Pick<Entry, 'lockDelay' | 'seen'>): number {
  // Only waiters have `seen`.
  return seen === undefined ? lockDelay * 1_000 : 0;
}

/** Converts the option to its stored form: whole seconds, or undefined if there is no delay. */
export function lockDelaySeconds(
  duration: Duration | undefined,
  what = 'lockDelay',
): number | undefined {
  const seconds = duration === undefined ? 0 : milliseconds(duration, what) / 1_000;
  if (Number.isInteger(seconds) && seconds <= MAX_LOCK_DELAY) return seconds || undefined;
  throw invalid(
    `${what} is ${textOfDuration(duration)}: ${secondsHint(duration) ?? `give whole seconds, from '0s' to '${String(MAX_LOCK_DELAY)}s'`}`,
  );
}
