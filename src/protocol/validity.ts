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
