import { leaderPodOf } from '../../protocol/leader-pod.ts';
import {
  ANY_CONTAINER,
  CONTAINER_ANNOTATION,
  UNKNOWN_CONTAINER,
  type Lease,
} from '../../protocol/lease.ts';
import { timeToRenew } from '../../protocol/renewal-timing.ts';
import { isSession, isSessionRevoked, renewedAtServer } from '../../protocol/session-lease.ts';
import type { ObservedPod } from '../../protocol/observed-pod.ts';
import { mayServeOutside, RESOLUTION_MS } from '../../protocol/death-proof.ts';

/** The evidence that a process is dead: its Pod is terminating or deleted, on a node that is out of service. */
export interface NodeShutdown {
  readonly pod: string;
  readonly podUid: string;
  readonly node: string;
}

/** A session or term that ends if the node of its Pod is out of service. */
export interface LeaseOnNode {
  readonly lease: Lease;
  readonly proof: NodeShutdown;
  /** Whether it has missed a renewal. A process that renews is alive, whatever the taint says. */
  readonly isSilent: boolean;
  /** An expired Lease still blocks: a new waiter observes it for a whole TTL. */
  readonly isExpired: boolean;
  readonly ttlMs: number;
}

/**
 * Returns undefined unless the Lease is a session or term of one of these Pods, and has not ended.
 *
 * @param pods - by uid
 * @param serverTime - the API server's time when it returned the Lease
 */
export function leaseOnNode(
  lease: Lease,
  pods: ReadonlyMap<string, ObservedPod>,
  serverTime: number | undefined,
): LeaseOnNode | undefined {
  const holder = isSession(lease) ? sessionPodOf(lease) : leaderPodOf(lease);
  const pod = holder && pods.get(holder.uid);
  const renewedAt = renewedAtServer(lease);
  if (!pod || renewedAt === undefined || serverTime === undefined) return undefined;
  if (holder.container === UNKNOWN_CONTAINER) return undefined;
  if (holder.container === ANY_CONTAINER && mayServeOutside(pod)) return undefined;
  const ttl = (lease.spec?.leaseDurationSeconds ?? 0) * 1_000;
  const age = serverTime - renewedAt;
  const proof = { pod: pod.name, podUid: pod.uid, node: pod.node };
  const isSilent = age > timeToRenew(lease, ttl) + RESOLUTION_MS;
  return { lease, proof, isSilent, isExpired: age >= ttl, ttlMs: ttl };
}

function sessionPodOf(session: Lease): ReturnType<typeof leaderPodOf> {
  const { ownerReferences: [owner, another] = [], annotations } = session.metadata;
  if (owner?.kind !== 'Pod' || another || isSessionRevoked(session)) return undefined;
  return { uid: owner.uid, container: annotations?.[CONTAINER_ANNOTATION] };
}
