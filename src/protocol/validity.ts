/** The default TTL of sessions, terms and lock servers. */
export const DEFAULT_TTL_SECONDS = 15;

/**
 * The safety margin at the end of a TTL, as a fraction of the TTL. The owner stops relying on its Lease this much
 * earlier. The owner's work then has time to stop before another process takes over.
 */
export const MARGIN = 0.2;

/**
 * Returns until when the owner may rely on a Lease, by the owner's monotonic clock. `sentAt` is when the last
 * successful renewal was sent.
 */
export function validUntil(sentAt: number, ttl: number, margin = ttl * MARGIN): number {
  return sentAt + ttl - margin;
}

/**
 * Returns how often a session is renewed, in milliseconds: every third of a short TTL, and every fifteenth of a long
 * one. A TTL of a minute or more then outlasts an outage of 70 % of it, and needs no more requests than the default.
 */
export function renewalInterval(ttl: number): number {
  return Math.min(ttl / 3, Math.max((DEFAULT_TTL_SECONDS * 1_000) / 3, ttl / 15));
}
