import { leaderPodOf } from '../../protocol/leader-pod.ts';
import { CONTAINER_ANNOTATION, type Lease } from '../../protocol/lease.ts';
import { timeToRenew } from '../../protocol/renewal-timing.ts';
import { renewedAtServer } from '../../protocol/session-lease.ts';
import type { ObservedPod } from '../../protocol/observed-pod.ts';
import { endSince, judge, type ContainerEnd, type Judgement } from '../../protocol/death-proof.ts';
import { holdersOf, type KnownPods } from './holder-identity.ts';

/**
 * The evidence that the leader of an election is dead. The operator logs this evidence when it releases the leader's
 * Lease.
 */
export interface TermEnd extends ContainerEnd {
  /** `holderIdentity` of the Lease. */
  readonly holder: string;
  /**
   * The Lease's `acquireTime` and `renewTime`, in milliseconds since the epoch. The leader wrote them, so they come
   * from the node's clock.
   */
  readonly acquireTime: number;
  readonly renewTime: number;
}

export type TermVerdict = Judgement & { readonly proof: TermEnd };

/**
 * The assumed maximum time for a renewal to reach the API server. If the node's and the API server's timestamps of a
 * renewal differ by more, their clocks are skewed. The timestamps then cannot prove that a leader is dead.
 */
const LATENCY_MS = 2_000;

/** Where the process that wrote the last renewal runs. */
interface LeaderLocation {
  readonly pod: ObservedPod;
  readonly container: string | undefined;
  /** Whether the same process has written the whole term. */
  readonly isUnique: boolean;
}

interface TermFacts {
  readonly known: KnownPods;
  readonly patterns: readonly RegExp[];
  /** Whether the Lease or its namespace has the label `leasehold.dev/reclaim=enabled`. */
  readonly isOptedIn: boolean;
  /** The API server's time when it returned the Lease; undefined if unknown. */
  readonly serverTime: number | undefined;
}

/**
 * Decides whether a container termination proves that a leader is dead. Three conditions must hold:
 *
 * - The Lease names a Pod, or the leader's identity matches exactly one. That Pod is in the namespace of the Lease.
 * - Every container that the leader may run in has terminated after the term began.
 * - The leader has not renewed since, by the clocks of both the node and the API server.
 *
 * Returns undefined if anything is unclear. The Lease then expires normally.
 */
export function verdictOnTerm(lease: Lease, facts: TermFacts): TermVerdict | undefined {
  const { spec } = lease;
  const holder = spec?.holderIdentity ?? '';
  const acquireTime = Date.parse(spec?.acquireTime ?? '');
  const renewTime = Date.parse(spec?.renewTime ?? '');
  const renewedAt = renewedAtServer(lease);
  // The negated comparison also rejects a missing timestamp, which parses as NaN.
  if (!(acquireTime <= renewTime) || renewedAt === undefined) return undefined;
  const location = locateLeader(lease, facts, renewedAt);
  if (!location) return undefined;
  const { pod, container, isUnique } = location;
  // Look for a container termination after the last time at which the leader's process certainly ran. If the identity
  // is unique to one process, use `acquireTime`. Otherwise use `renewTime`, because a restarted process can reuse the
  // identity and keep `acquireTime`. If such a process renews later, the operator's write fails with a conflict.
  const since = endSince(pod, container, isUnique ? acquireTime : renewTime);
  if (!since) return undefined;
  // If the identity is unique to one process, ignore containers (such as sidecars) that terminated before the last
  // renewal. They cannot have written that renewal. If the identity is not unique, a restarted leader may run in any
  // container. All containers must then have terminated after the last renewal.
  const later = since.ends.filter(({ finishedAt }) => isUnique && finishedAt >= renewedAt);
  const judgement = judge({
    ends: later.length > 0 ? later : since.ends,
    mayHaveSurvived: since.mayHaveSurvived,
    seen: renewedAt,
    mayBeSameSecond: isUnique,
    renewTime,
    renewedAt,
    latency: LATENCY_MS,
    serverTime: facts.serverTime,
    silence: timeToRenew(lease, (spec?.leaseDurationSeconds ?? Infinity) * 1_000),
  });
  const proof = { ...since.end, holder, acquireTime, renewTime };
  return judgement && { ...judgement, proof };
}

function locateLeader(
  lease: Lease,
  { known, patterns, isOptedIn }: TermFacts,
  renewedAt: number,
): LeaderLocation | undefined {
  const { spec, metadata } = lease;
  // Without the opt-in, the Pod's annotation may describe the leader of another election.
  const annotatedContainer = ({ holdingContainer }: ObservedPod): string | undefined =>
    isOptedIn ? (metadata.annotations?.[CONTAINER_ANNOTATION] ?? holdingContainer) : undefined;
  const named = leaderPodOf(lease);
  if (named) {
    const own = known.pods.find(({ uid }) => uid === named.uid);
    return (
      own && { pod: own, container: named.container ?? annotatedContainer(own), isUnique: true }
    );
  }
  const { candidates, elsewhere, isUnique } = holdersOf(
    spec?.holderIdentity ?? '',
    known,
    patterns,
  );
  const [pod, another] = [...candidates, ...elsewhere].filter(
    (one) => !isCreatedAfter(one, renewedAt),
  );
  if (!pod || another || pod.namespace !== metadata.namespace) return undefined;
  // If several processes can use the same identity, a deleted Pod does not prove that the leader is dead. A new Pod
  // with the same name may already use the identity, although the cache does not have that Pod yet.
  if (!isUnique && !known.isPresent(pod.uid)) return undefined;
  return { pod, container: annotatedContainer(pod), isUnique };
}

/**
 * Whether the Pod was created after the last renewal, and so cannot have written that renewal. Both times come from the
 * API server's clock.
 */
function isCreatedAfter({ createdAt }: ObservedPod, renewedAt: number): boolean {
  return createdAt !== undefined && createdAt > renewedAt;
}
