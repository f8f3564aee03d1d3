/** A live waiter takes a lock that it can have within this time, even after some failed requests. */
export const REACTION_MS = 30_000;

/** The minimum time without progress before a lock's queue counts as stalled, even with a short TTL. */
const MIN_STALL_MS = 60_000;
const STUCK_AFTER_TTLS = 20;

/**
 * Returns for how many ms a lock with waiters may keep the same holders. The limit is a multiple of the TTL of the first
 * process, preferably a waiter. Pods have no TTL, and may wait for each other for hours.
 */
export function maxStallMs<Entry extends { readonly ttl: number }>(
  { queue, holders }: { readonly queue: readonly Entry[]; readonly holders: readonly Entry[] },
  podOf: (entry: Entry) => object | undefined,
  ttls = STUCK_AFTER_TTLS,
): number {
  const process = [...queue, ...holders].find((entry) => !podOf(entry));
  return process ? Math.max(MIN_STALL_MS, ttls * process.ttl * 1_000) : Infinity;
}
