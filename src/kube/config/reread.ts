import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../../util/clock.ts';

/** Tokens and certificates are replaced long before they expire. */
const READ_EVERY_MS = 30_000;

/**
 * A value from files that are read again from time to time, as credentials are replaced while a
 * process runs. If `read` throws, the old value stays: a file may be missing for a moment, or a new
 * certificate may exist before its key.
 *
 * @param first - the value until `read` succeeds, if the first call fails
 * @returns a function for the current value, which is the same object until it changes; call it
 * with `true` after a refusal to read at once
 * @throws the error of the first `read` if there is no `first`
 */
export function reread<T>(clock: Clock, read: () => T, first?: T): (refused?: boolean) => T {
  let value = firstOf(read, first);
  let readAt = clock.now();
  return (refused = false) => {
    if (refused || clock.now() - readAt > READ_EVERY_MS) {
      readAt = clock.now();
      try {
        const now = read();
        if (!isDeepStrictEqual(now, value)) value = now;
      } catch {
        // The old value may still work.
      }
    }
    return value;
  };
}

function firstOf<T>(read: () => T, first: T | undefined): T {
  try {
    return read();
  } catch (error) {
    if (first === undefined) throw error;
    return first;
  }
}
