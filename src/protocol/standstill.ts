/** A holder may always work for this long, however short the TTL is. */
const LEAST_MS = 60_000;
const STUCK_AFTER_TTLS = 20;

/** For how many milliseconds a queue may stand still, by the ttl of the first waiter in seconds. */
export function longestStandstill(ttl: number, ttls = STUCK_AFTER_TTLS): number {
  return Math.max(LEAST_MS, ttls * ttl * 1_000);
}
