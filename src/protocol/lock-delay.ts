import { meantSeconds, milliseconds, textOfDuration, type Duration } from '../util/duration.ts';
import { MOST_LOCK_DELAY, type Entry } from './entry.ts';
import { invalid } from '../util/errors.ts';

/**
 * How long the entry of a holder counts after the death of its owner: milliseconds. Each process counts from the moment
 * at which it first saw the death. A waiter has no lock-delay, nor has an entry that its living owner disowns.
 */
export function lockDelayOf({ lockDelay, seen }: Pick<Entry, 'lockDelay' | 'seen'>): number {
  // Only waiters have `seen`.
  return seen === undefined ? lockDelay * 1_000 : 0;
}

/** The option as a lock record holds it: whole seconds, or undefined if there is no delay. */
export function lockDelaySeconds(
  duration: Duration | undefined,
  what = 'lockDelay',
): number | undefined {
  const seconds = duration === undefined ? 0 : milliseconds(duration, what) / 1_000;
  if (Number.isInteger(seconds) && seconds <= MOST_LOCK_DELAY) return seconds || undefined;
  throw invalid(
    `${what} is ${textOfDuration(duration)}: ${meantSeconds(duration) ?? `give whole seconds, from '0s' to '${String(MOST_LOCK_DELAY)}s'`}`,
  );
}
