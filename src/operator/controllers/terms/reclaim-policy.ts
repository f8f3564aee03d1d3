import { isFree } from '../../../protocol/election-lease.ts';
import { leaderPodOf } from '../../../protocol/leader-pod.ts';
import { ENABLED, ROLE_LABEL, type Lease } from '../../../protocol/lease.ts';
import { isMissing } from '../../../kube/outcome.ts';
import { bodyOf, type Context } from '../../context.ts';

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

/** Reads the policy of a namespace. Reports a failure, and returns undefined. */
export async function readReclaimPolicy(
  context: Context,
  namespace: string,
  signal: AbortSignal,
): Promise<ReclaimPolicy | undefined> {
  type Namespace = { metadata?: { labels?: Record<string, string> } };
  const path = `/api/v1/namespaces/${namespace}`;
  const read = await context.requests.request<Namespace>({ method: 'GET', path, signal });
  if (isMissing(read)) return 'default';
  const body = bodyOf(context, read, `read namespace ${namespace}`, signal);
  return body && reclaimPolicy(body.metadata?.labels);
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
