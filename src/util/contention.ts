/**
 * The time that the API server is assumed to need for one write of a large Lease. The rest of a longer round trip is
 * spent in the network or in a queue, where writes do not collide.
 */
const MAX_SLOT_MS = 50;

/**
 * Returns the time over which this many processes spread their writes of one Lease, so that few of them collide. It is
 * 0 if requests take no time, as in a `TestCluster`.
 */
export function contentionWindowMs(contenders: number, roundTripMs: number): number {
  return contenders * Math.min(roundTripMs / 2, MAX_SLOT_MS);
}
