/**
 * The safety margin at the end of a TTL, as a fraction of the TTL. During it the owner no longer relies on the Lease,
 * so its work has time to stop before others take over.
 */
export const MARGIN = 0.2;

/**
 * Until when the owner may rely on a Lease, by its own monotonic clock. `sentAt` is when it sent the last successful
 * renewal.
 */
export function validUntil(sentAt: number, ttl: number, margin = ttl * MARGIN): number {
  return sentAt + ttl - margin;
}
