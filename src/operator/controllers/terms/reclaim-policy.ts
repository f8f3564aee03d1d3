import { isFree } from '../../../protocol/election-lease.ts';
import { leaderPodOf } from '../../../protocol/leader-pod.ts';
import { ENABLED, ROLE_LABEL, type Lease } from '../../../protocol/lease.ts';

/** Label on a Lease or namespace that says whether the operator may release the Leases of dead leaders. */
const RECLAIM_LABEL = 'leasehold.dev/reclaim';
const DISABLED = 'disabled';

/** By default, the operator releases only the Leases that name their leader's Pod. */
export type ReclaimPolicy = 'enabled' | 'disabled' | 'default';

/** Returns the policy of a namespace or a Lease. The label of a Lease overrides that of its namespace. */
export function reclaimPolicy(
  labels: Lease['metadata']['labels'],
  inherited: ReclaimPolicy = 'default',
): ReclaimPolicy {
  const choice = labels?.[RECLAIM_LABEL];
  return choice === ENABLED || choice === DISABLED ? choice : inherited;
}

/** Whether the Lease is an election with a leader, and its policy permits a release. */
export function isReclaimable(lease: Lease, ofNamespace: ReclaimPolicy): boolean {
  const { labels } = lease.metadata;
  // Skip leasehold's own session, lock and state Leases. Also skip coordinated leader elections (`spec.strategy`), in
  // which the API server picks the leader.
  if (labels?.[ROLE_LABEL] !== undefined || lease.spec?.strategy) return false;
  // A Lease without `leaseTransitions` is a heartbeat, not an election.
  if (typeof lease.spec?.leaseTransitions !== 'number' || isFree(lease)) return false;
  const policy = reclaimPolicy(labels, ofNamespace);
  return policy === ENABLED || (policy !== DISABLED && leaderPodOf(lease) !== undefined);
}
