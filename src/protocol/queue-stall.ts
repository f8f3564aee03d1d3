/** The minimum time without progress before a lock's queue counts as stalled, even with a short TTL. */
const MIN_STALL_MS = 60_000;
const STUCK_AFTER_TTLS = 20;

/**
 * Returns after how many ms without progress a lock's queue counts as stalled. `ttl` is the first waiter's TTL in
 * seconds.
 */
export function maxStallMs(ttl: number, ttls = STUCK_AFTER_TTLS): number {
  return Math.max(MIN_STALL_MS, ttls * ttl * 1_000);
}
