import { collect } from '../../../kube/informer/collection.ts';
import { compareAndSwap } from '../../../kube/lease/compare-and-swap.ts';
import { isMissing } from '../../../kube/outcome.ts';
import { isFree, released } from '../../../protocol/election-lease.ts';
import {
  CONTAINER_ANNOTATION,
  ENABLED,
  microTime,
  ROLE_LABEL,
  type Lease,
} from '../../../protocol/lease.ts';
import { renewedAtServer } from '../../../protocol/session-lease.ts';
import { isAborted } from '../../../util/abort.ts';
import { observedPod, type ObservedPod } from '../../cache/observed-pod.ts';
import { bodyOf, failFastContext, listLeases, type Context } from '../../context.ts';
import type { Controller } from '../controller.ts';
import { doubtAbout } from '../../events/report.ts';
import {
  endSince,
  exceptOneRenewal,
  judge,
  timeToRenew,
  type ContainerEnd,
  type Judgement,
} from '../../proofs/death.ts';
import { holdersOf, type KnownPods } from '../../proofs/holder-identity.ts';
import { RateLimiter } from '../../rate-limiter.ts';
import { WorkQueue } from '../../work-queue.ts';

const RATE = { burst: 100, perSecond: 100 };

interface DeadLeader {
  readonly lease: Lease;
  readonly proof: TermEnd;
}

/**
 * Releases the election Lease of a leader whose container has terminated, as the leader would have on a clean shutdown.
 * This works for elections of any library that are opted in. The Leases are listed after each termination instead of
 * watched, because a watch would deliver every renewal.
 */
export class TermController implements Controller<string> {
  readonly #context: Context;
  readonly #rate: RateLimiter;
  /** Namespaces in which a container has terminated. */
  readonly #queue: WorkQueue<string>;

  constructor(context: Context) {
    this.#context = context;
    this.#rate = new RateLimiter(context.clock, RATE);
    this.#queue = new WorkQueue(context.clock);
  }

  /** Runs until the signal aborts. Starts with all terminations that are already in the cache. */
  async run(signal: AbortSignal): Promise<void> {
    const { pods } = this.#context;
    for (const namespace of pods.namespacesWithTerminations()) this.#queue.add(namespace);
    pods.onTermination(({ namespace }) => this.#queue.add(namespace), signal);
    await this.#queue.run(signal, async ([namespace = '']) => {
      await this.#rate.wait(signal);
      if (signal.aborted) return;
      this.#queue.done(namespace, await this.reconcile(namespace, signal));
    });
  }

  /**
   * Releases the Leases of all dead leaders in the namespace.
   *
   * @returns false if a request failed and the namespace must be retried
   */
  async reconcile(namespace: string, signal: AbortSignal): Promise<boolean> {
    const { clock, pods, patterns, report } = this.#context;
    const startedAt = clock.now();
    const isOptedIn = await this.#isOptedIn(namespace, signal);
    if (isOptedIn === undefined) return false;
    const choice = isOptedIn ? `${RECLAIM_LABEL}!=${DISABLED}` : `${RECLAIM_LABEL}=${ENABLED}`;
    const listed = await listLeases(
      this.#context,
      `read the elections in namespace ${namespace}`,
      { namespace, selector: `!${ROLE_LABEL},${choice}` },
      (lease) => (isReclaimable(lease, isOptedIn) ? lease : undefined),
      signal,
    );
    if (!listed) return false;
    const known = pods.known(namespace);
    const ended: DeadLeader[] = [];
    for (const lease of listed.leases) {
      const verdict = verdictOnTerm(lease, known, patterns, listed.serverTime);
      if (verdict?.kind === 'dead') ended.push({ lease, proof: verdict.proof });
      else if (verdict?.kind === 'early') this.#queue.addAfter(namespace, verdict.wait);
      else if (verdict) report(doubtAbout(lease, verdict.why, verdict.proof));
    }
    if (ended.length === 0) return true;
    const fresh = await this.#podsIn(namespace, signal);
    if (!fresh) return false;
    let isDone = true;
    for (const { lease, proof } of ended) {
      // The identity may also match a Pod that the watch has not reported yet.
      if (!isProven(proof, verdictOnTerm(lease, fresh, patterns, listed.serverTime))) continue;
      await this.#rate.wait(signal);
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

  /** Releases the Lease by compare-and-swap, unless new renewals show that its leader is alive. */
  #release(
    { lease: read, proof }: DeadLeader,
    known: KnownPods,
    isOptedIn: boolean,
  ): Promise<boolean> {
    const { apiOf, clock, patterns } = this.#context;
    const { name, namespace = '', uid = '' } = read.metadata;
    const casContext = failFastContext(apiOf(namespace), clock);
    const mayRelease = exceptOneRenewal(read, (renewed) =>
      isProven(proof, verdictOnTerm(renewed, known, patterns, undefined)),
    );
    return compareAndSwap<boolean>(casContext, name, { lease: read }, (lease, inDoubt) => {
      // The Lease was deleted or recreated, so it no longer belongs to this leader.
      if (lease?.metadata.uid !== uid) return { result: false };
      if (!isReclaimable(lease, isOptedIn)) return { result: inDoubt && isFree(lease) };
      if (!mayRelease(lease)) return { result: false };
      const next = released(lease, microTime(clock.wall()), 'ended');
      return { write: () => casContext.api.replace(next), done: () => true };
    });
  }

  /** Lists the Pods from the API server, because the cache may lack another Pod that matches the identity. */
  async #podsIn(namespace: string, signal: AbortSignal): Promise<KnownPods | undefined> {
    const { requests, pods } = this.#context;
    const path = `/api/v1/namespaces/${namespace}/pods`;
    const listed = await collect(requests, { path }, observedPod, signal);
    const body = bodyOf(this.#context, listed, `list Pods in namespace ${namespace}`, signal);
    return body && pods.known(namespace, body.items);
  }

  async #isOptedIn(namespace: string, signal: AbortSignal): Promise<boolean | undefined> {
    type Namespace = { metadata?: { labels?: Record<string, string> } };
    const path = `/api/v1/namespaces/${namespace}`;
    const read = await this.#context.requests.request<Namespace>({ method: 'GET', path, signal });
    if (isMissing(read)) return false;
    const body = bodyOf(this.#context, read, `read namespace ${namespace}`, signal);
    return body && body.metadata?.labels?.[RECLAIM_LABEL] === ENABLED;
  }
}

/** Whether the new verdict still proves the leader dead, by the same container termination. */
function isProven({ containerID }: TermEnd, now: TermVerdict | undefined): boolean {
  return now?.kind === 'dead' && now.proof.containerID === containerID;
}

/** Label on a Lease or namespace that allows the operator to release the Leases of dead leaders. */
const RECLAIM_LABEL = 'leasehold.dev/reclaim';
const DISABLED = 'disabled';

/** The evidence that the leader of an election is dead. It is logged with each release. */
export interface TermEnd extends ContainerEnd {
  /** `holderIdentity` of the Lease. */
  readonly holder: string;
  /** By the node's clock, like `renewTime`, in milliseconds since the epoch. */
  readonly acquireTime: number;
  readonly renewTime: number;
}

export type TermVerdict = Judgement & { readonly proof: TermEnd };

/** Maximum assumed latency of a renewal. If the clocks differ by more, their times prove nothing. */
const LATENCY_MS = 2_000;

/** Whether the operator may release this Lease: it is the Lease of an election, held, and opted in. */
export function isReclaimable(lease: Lease, isNamespaceOptedIn: boolean): boolean {
  const labels = lease.metadata.labels ?? {};
  // Skip leasehold's sessions, locks and state, and coordinated elections, which the API server decides.
  if (labels[ROLE_LABEL] !== undefined || lease.spec?.strategy) return false;
  // A Lease without `leaseTransitions` is a heartbeat, not an election.
  if (typeof lease.spec?.leaseTransitions !== 'number') return false;
  const choice = labels[RECLAIM_LABEL];
  const isOptedIn = choice === ENABLED || (choice !== DISABLED && isNamespaceOptedIn);
  return isOptedIn && !isFree(lease);
}

/**
 * Decides whether a container termination proves that a leader is dead. The leader's identity must match exactly one
 * Pod, in the namespace of the Lease. All containers that the leader may run in must have terminated after its term
 * began, and it must not have renewed since, by the clocks of both node and API server. Returns undefined if anything
 * is unclear; the Lease then expires normally.
 *
 * @param serverTime - the API server's time when it returned the Lease; undefined if unknown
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
  const [pod, another] = [...candidates, ...elsewhere].filter(
    (one) => !isCreatedAfter(one, renewedAt),
  );
  if (!pod || another || pod.namespace !== metadata.namespace) return undefined;
  // A new Pod with the same name may already have replaced the deleted one, without being in the cache yet.
  if (!isUnique && !known.isPresent(pod.uid)) return undefined;
  const container = metadata.annotations?.[CONTAINER_ANNOTATION] ?? pod.holdingContainer;
  // A unique identity belongs to one process, which was running when its term began. A non-unique identity may be
  // reused by the next process, which continues the term and keeps its `acquireTime`. In that case the last renewal
  // must precede the termination, so that a later renewal conflicts with the release.
  const since = endSince(pod, container, isUnique ? acquireTime : renewTime);
  if (!since) return undefined;
  // Ignore containers, such as sidecars, that terminated before the last renewal and so cannot have written it. If the
  // identity is not unique, the next process may be in any container, so every termination must be later.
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

/**
 * A Pod that was created after the last renewal cannot have written it. Both times come from the API server's clock.
 */
function isCreatedAfter({ createdAt }: ObservedPod, renewedAt: number): boolean {
  return createdAt !== undefined && createdAt > renewedAt;
}
