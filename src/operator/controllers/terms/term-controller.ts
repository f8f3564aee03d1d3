import { isAborted } from '../../../util/abort.ts';
import { isFree, released } from '../../../protocol/election-lease.ts';
import {
  CONTAINER_ANNOTATION,
  ENABLED,
  microTime,
  ROLE_LABEL,
  type Lease,
} from '../../../protocol/lease.ts';
import { collect } from '../../../kube/informer/collection.ts';
import { compareAndSwap } from '../../../kube/lease/compare-and-swap.ts';
import { isMissing } from '../../../kube/outcome.ts';
import { Backlog, RateLimit } from '../../work-queue.ts';
import { bodyOf, briefly, listLeases, type Context } from '../../context.ts';
import { holdersOf, type KnownPods } from '../../proofs/holder-identity.ts';
import {
  endSince,
  exceptOneRenewal,
  judge,
  timeToRenew,
  type ContainerEnd,
  type Judgement,
} from '../../proofs/death.ts';
import { observedPod, type ObservedPod } from '../../cache/observed-pod.ts';
import { doubtAbout } from '../../events/report.ts';
import { renewedAtServer } from '../../../protocol/session-lease.ts';

const PACE = { burst: 100, perSecond: 100 };

interface Ended {
  readonly lease: Lease;
  readonly proof: TermEnd;
}

/**
 * Releases the Leases of leaders whose process has ended, as the leaders would have done
 * themselves. This works for elections of any library, if they are opted in. The Leases are read
 * when a container has ended. A watch would report every renewal.
 */
export class TermReclaimer {
  readonly #parts: Context;
  readonly #rate: RateLimit;
  /** Namespaces in which a container has ended. */
  readonly #pending: Backlog<string>;

  constructor(parts: Context) {
    this.#parts = parts;
    this.#rate = new RateLimit(parts.clock, PACE);
    this.#pending = new Backlog(parts.clock);
  }

  /** Runs until the signal aborts. Starts with all containers that are known to have ended. */
  async run(signal: AbortSignal): Promise<void> {
    const { pods } = this.#parts;
    for (const namespace of pods.namespacesOfEnded()) this.#pending.add(namespace);
    pods.onEnd(({ namespace }) => this.#pending.add(namespace), signal);
    const reclaim = async ([namespace = '']: readonly string[]): Promise<void> => {
      await this.#rate.turn(signal);
      if (signal.aborted) return;
      this.#pending.tried(namespace, await this.#reclaimIn(namespace, signal));
    };
    await this.#pending.run(signal, reclaim);
  }

  async #reclaimIn(namespace: string, signal: AbortSignal): Promise<boolean> {
    const { clock, pods, patterns, report } = this.#parts;
    const startedAt = clock.now();
    const isOptedIn = await this.#isOptedIn(namespace, signal);
    if (isOptedIn === undefined) return false;
    const choice = isOptedIn ? `${RECLAIM_LABEL}!=${DISABLED}` : `${RECLAIM_LABEL}=${ENABLED}`;
    const listed = await listLeases(
      this.#parts,
      `read the elections in namespace ${namespace}`,
      { namespace, selector: `!${ROLE_LABEL},${choice}` },
      (lease) => (isReclaimable(lease, isOptedIn) ? lease : undefined),
      signal,
    );
    if (!listed) return false;
    const known = pods.known(namespace);
    const ended: Ended[] = [];
    for (const lease of listed.leases) {
      const verdict = verdictOnTerm(lease, known, patterns, listed.serverTime);
      if (verdict?.kind === 'dead') ended.push({ lease, proof: verdict.proof });
      else if (verdict?.kind === 'early') this.#pending.addLater(namespace, verdict.wait);
      else if (verdict) report(doubtAbout(lease, verdict.why, verdict.proof));
    }
    if (ended.length === 0) return true;
    const fresh = await this.#podsIn(namespace, signal);
    if (!fresh) return false;
    let isDone = true;
    for (const { lease, proof } of ended) {
      // The identity may also match a Pod that the watch has not reported yet.
      if (!isProven(proof, verdictOnTerm(lease, fresh, patterns, listed.serverTime))) continue;
      await this.#rate.turn(signal);
      if (isAborted(signal)) return false;
      const { name, uid = '' } = lease.metadata;
      try {
        const isReleased = await this.#release({ lease, proof }, fresh, isOptedIn);
        const tookMs = clock.now() - startedAt;
        if (isReleased) {
          report({ type: 'released', namespace, lease: name, leaseUid: uid, proof, tookMs });
        }
      } catch (error) {
        report({ type: 'failed', what: `release Lease ${name} in namespace ${namespace}`, error });
        isDone = false;
      }
    }
    return isDone;
  }

  /** Releases the Lease by compare-and-swap, unless its leader seems to live after all. */
  #release({ lease: read, proof }: Ended, known: KnownPods, isOptedIn: boolean): Promise<boolean> {
    const { apiOf, clock, patterns } = this.#parts;
    const { name, namespace = '', uid = '' } = read.metadata;
    const workshop = briefly(apiOf(namespace), clock);
    const mayRelease = exceptOneRenewal(read, (renewed) =>
      isProven(proof, verdictOnTerm(renewed, known, patterns, undefined)),
    );
    return compareAndSwap<boolean>(workshop, name, { lease: read }, (lease, inDoubt) => {
      // The Lease was created again, so it belongs to another leader.
      if (lease?.metadata.uid !== uid) return { result: false };
      if (!isReclaimable(lease, isOptedIn)) return { result: inDoubt && isFree(lease) };
      if (!mayRelease(lease)) return { result: false };
      const next = released(lease, microTime(clock.wall()), 'ended');
      return { write: () => workshop.api.replace(next), done: () => true };
    });
  }

  /** Reads the Pods again, as the watch may lack one that the identity matches, too. */
  async #podsIn(namespace: string, signal: AbortSignal): Promise<KnownPods | undefined> {
    const { requests, pods } = this.#parts;
    const path = `/api/v1/namespaces/${namespace}/pods`;
    const listed = await collect(requests, { path }, observedPod, signal);
    const body = bodyOf(this.#parts, listed, `list Pods in namespace ${namespace}`, signal);
    return body && pods.known(namespace, body.items);
  }

  async #isOptedIn(namespace: string, signal: AbortSignal): Promise<boolean | undefined> {
    type Namespace = { metadata?: { labels?: Record<string, string> } };
    const path = `/api/v1/namespaces/${namespace}`;
    const read = await this.#parts.requests.request<Namespace>({ method: 'GET', path, signal });
    if (isMissing(read)) return false;
    const body = bodyOf(this.#parts, read, `read namespace ${namespace}`, signal);
    return body && body.metadata?.labels?.[RECLAIM_LABEL] === ENABLED;
  }
}

/** Whether the same end of a container still proves it. */
function isProven({ containerID }: TermEnd, now: TermVerdict | undefined): boolean {
  return now?.kind === 'dead' && now.proof.containerID === containerID;
}

/** On a Lease or a namespace: whether the operator releases Leases of leaders that have ended. */
const RECLAIM_LABEL = 'leasehold.dev/reclaim';
const DISABLED = 'disabled';

/** The evidence that the leader of an election has ended. It is logged with each release. */
export interface TermEnd extends ContainerEnd {
  /** `holderIdentity` of the Lease. */
  readonly holder: string;
  /** By the node's clock, like `renewTime`: milliseconds since the epoch. */
  readonly acquireTime: number;
  readonly renewTime: number;
}

export type TermVerdict = Judgement & { readonly proof: TermEnd };

/** How long a renewal may have taken. If the clocks differ by more, they prove nothing. */
const LATENCY_MS = 2_000;

/** Whether the operator may release this Lease: it is the Lease of an election, held, and opted in. */
export function isReclaimable(lease: Lease, isNamespaceOptedIn: boolean): boolean {
  const labels = lease.metadata.labels ?? {};
  // Leases of leasehold, and elections that the API server decides itself.
  if (labels[ROLE_LABEL] !== undefined || lease.spec?.strategy) return false;
  // A Lease without a count of terms is a heartbeat, not an election.
  if (typeof lease.spec?.leaseTransitions !== 'number') return false;
  const choice = labels[RECLAIM_LABEL];
  const isOptedIn = choice === ENABLED || (choice !== DISABLED && isNamespaceOptedIn);
  return isOptedIn && !isFree(lease);
}

/**
 * Decides whether a leader has ended because its container has. Its identity must match exactly one
 * Pod, in the namespace of the Lease. All containers that it may run in must have ended after its
 * term began, and it must not have renewed since, by the clocks of the node and of the server.
 * Returns undefined if anything is unclear: then the Lease has to expire.
 *
 * @param serverTime - the server's clock when it returned the Lease; undefined if unknown
 */
export function verdictOnTerm(
  lease: Lease,
  known: KnownPods,
  patterns: readonly RegExp[],
  serverTime: number | undefined,
): TermVerdict | undefined {
  const { spec, metadata } = lease;
  const holder = spec?.holderIdentity ?? '';
  const acquireTime = Date.parse(spec?.acquireTime ?? '');
  const renewTime = Date.parse(spec?.renewTime ?? '');
  const renewedAt = renewedAtServer(lease);
  // This also fails if a time is missing.
  if (!(acquireTime <= renewTime) || renewedAt === undefined) return undefined;
  const { candidates, elsewhere, isUnique } = holdersOf(holder, known, patterns);
  const [pod, another] = [...candidates, ...elsewhere].filter((one) => !isYounger(one, renewedAt));
  if (!pod || another || pod.namespace !== metadata.namespace) return undefined;
  // A Pod with the same name may already have replaced it, unknown to us.
  if (!isUnique && !known.isPresent(pod.uid)) return undefined;
  const container = metadata.annotations?.[CONTAINER_ANNOTATION] ?? pod.holdingContainer;
  // A unique identity belongs to one process, which ran when its term began. Another identity may be used by the next
  // process, too, which continues the term and keeps its `acquireTime`. Then the last renewal must be from before the
  // end, so that a later renewal conflicts with the release.
  const since = endSince(pod, container, isUnique ? acquireTime : renewTime);
  if (!since) return undefined;
  // A container that ended before the last renewal, such as a sidecar, has not written it. But if the identity is not
  // unique, the next process may be in any container, so every end has to be later.
  const later = since.ends.filter(({ finishedAt }) => isUnique && finishedAt >= renewedAt);
  const judgement = judge({
    ends: later.length > 0 ? later : since.ends,
    seen: renewedAt,
    mayBeSameSecond: isUnique,
    renewTime,
    renewedAt,
    latency: LATENCY_MS,
    serverTime,
    silence: timeToRenew((spec?.leaseDurationSeconds ?? Infinity) * 1_000),
  });
  const proof = { ...since.end, holder, acquireTime, renewTime };
  return judgement && { ...judgement, proof };
}

/** A Pod that was created after the last renewal has not written it. Both times are of the server's clock. */
function isYounger({ createdAt }: ObservedPod, renewedAt: number): boolean {
  return createdAt !== undefined && createdAt > renewedAt;
}
