import { timeToRenew } from '../../../protocol/renewal-timing.ts';
import { isSession } from '../../../protocol/session-lease.ts';
import type { LeaseOnNode } from '../../proofs/node-shutdown.ts';

/** How often the operator lists the Leases of stranded Pods while their node has no taint. */
export const RELIST_MS = 60_000;
/** An older list does not show that a session was still silent when it was deleted. */
const MAX_LIST_AGE_MS = 1.5 * RELIST_MS;

/** The last known state of a Lease on a lost node. Times are on the operator's clock. */
export interface TrackedLease extends LeaseOnNode {
  readonly listedAt: number;
  readonly missingSince?: number;
}

/**
 * Merges a new list into the tracked Leases. Kubernetes deletes a session with its Pod, and nothing else links its locks
 * to the node. So a missing session stays for a TTL, after which its waiters need no proof.
 */
export function trackLeases(
  tracked: readonly TrackedLease[],
  listed: readonly LeaseOnNode[],
  now: number,
): TrackedLease[] {
  const uids = new Set(listed.map(({ lease }) => lease.metadata.uid));
  const missing = tracked
    .filter(({ lease }) => isSession(lease) && !uids.has(lease.metadata.uid))
    .map((one) => asMissing(one, now))
    .filter(({ missingSince, ttlMs }) => now - missingSince < ttlMs);
  return [...listed.map((one) => ({ ...one, listedAt: now })), ...missing];
}

function asMissing(session: TrackedLease, now: number): Required<TrackedLease> {
  const { lease, ttlMs, listedAt, missingSince = now } = session;
  const wasSilent = session.isSilent && missingSince - listedAt <= MAX_LIST_AGE_MS;
  // A live process may have renewed just before the deletion. It notices the deletion at its next renewal.
  const isSilent = wasSilent || now - missingSince > timeToRenew(lease, ttlMs);
  return { ...session, missingSince, isSilent };
}
