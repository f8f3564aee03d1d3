import { secondsHint, milliseconds, textOfDuration, type Duration } from '../util/duration.ts';
import { MAX_LOCK_DELAY, type Entry } from './entry.ts';
import { invalid } from '../util/errors.ts';

/**
 * Returns how many ms a lock stays taken after its holder has died. Each process counts this time from the moment it
 * first saw the death. The delay does not apply to waiters, or to entries that a live process has abandoned (marked as
 * invalid).
 */
export function lockDelayOf({ lockDelay, seen }: Pick<Entry, 'lockDelay' | 'seen'>): number {
  // An entry with the field `seen` is a waiter, and waiters have no lock-delay.
  return seen === undefined ? lockDelay * 1_000 : 0;
}

/**
 * Converts the `lockDelay` option to whole seconds, the unit in which the lock's Lease stores the delay. Returns
 * undefined if there is no delay.
 */
export function lockDelaySeconds(
  duration: Duration | undefined,
  what = 'lockDelay',
): number | undefined {
  const seconds = duration === undefined ? 0 : milliseconds(duration, what) / 1_000;
  if (Number.isInteger(seconds) && seconds <= MAX_LOCK_DELAY) return seconds || undefined;
  throw invalid(
    `${what} is ${textOfDuration(duration)}: ${secondsHint(duration) ?? `give whole seconds, from '0s' to '${MAX_LOCK_DELAY}s'`}`,
  );
}
