import { microTime } from './lease.ts';

/** A clock that is this far behind the last renewal was corrected. The operator's proofs need the corrected time. */
const MIN_CORRECTION_MS = 1_000;

/**
 * Returns the `renewTime` that follows `last`. It grows even if the date stands still, as under a mocked clock: an
 * observer that reads the same value twice concludes that there was no renewal in between.
 */
export function nextRenewTime(last: string | undefined, wall: number): string {
  const now = microTime(wall);
  // Times of this format sort like their texts.
  const isStalled = last !== undefined && now <= last && last < microTime(wall + MIN_CORRECTION_MS);
  return isStalled ? microsecondAfter(last) : now;
}

/** Counts in the digits, because a Unix time in milliseconds is too coarse a float to add exactly 0.001. */
export function microsecondAfter(time: string): string {
  const micros = Number(time.slice(-4, -1)) + 1;
  if (micros === 1_000) return microTime(Date.parse(time) + 1);
  return `${time.slice(0, -4)}${String(micros).padStart(3, '0')}Z`;
}
