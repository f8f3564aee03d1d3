import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../../util/clock.ts';

/**
 * How often credential files are reloaded. This is frequent enough, because tokens and certificates are rotated long
 * before they expire.
 */
const READ_EVERY_MS = 30_000;

/**
 * Caches a value that is read from files, and reloads the value periodically. Reloading is needed because credentials
 * are rotated while a process runs. If `read` throws, the old value is kept. During a rotation, a file may be missing
 * for a moment, or a certificate may be written before its key.
 *
 * @param first - the fallback value until `read` succeeds for the first time
 * @returns a getter that returns the same object until the value changes. After the API server has rejected the value,
 *   pass `true` to reload immediately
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
        // Keep the cached value, which may still be valid.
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
