/** A queue never counts as stalled before this time, however short the TTL is. */
const LEAST_MS = 60_000;
const STUCK_AFTER_TTLS = 20;

/** How many ms a queue may make no progress before it counts as stalled. `ttl` is the first waiter's TTL in seconds. */
export function longestStandstill(ttl: number, ttls = STUCK_AFTER_TTLS): number {
  return Math.max(LEAST_MS, ttls * ttl * 1_000);
}
