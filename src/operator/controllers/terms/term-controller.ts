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
 * Releases the election Lease of a leader whose container has terminated. The write is the same as in a clean shutdown
 * of the leader. This works with any leader election library, if the Lease or its namespace has opted in. The
 * controller lists the Leases after each termination. It uses no watch, because a watch would deliver every renewal.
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
      // Check again with the freshly listed Pods: the leader's identity may also match a Pod that was not in the cache
      // yet.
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

/**
 * Whether a second check (`now`) confirms that the leader is dead. Both checks must be based on the termination of the
 * same container.
 */
function isProven({ containerID }: TermEnd, now: TermVerdict | undefined): boolean {
  return now?.kind === 'dead' && now.proof.containerID === containerID;
}

/** Label on a Lease or namespace that allows the operator to release the Leases of dead leaders. */
const RECLAIM_LABEL = 'leasehold.dev/reclaim';
const DISABLED = 'disabled';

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

/**
 * Whether the operator may release this Lease. The Lease must belong to an election and have a holder, and the Lease or
 * its namespace must have opted in.
 */
export function isReclaimable(lease: Lease, isNamespaceOptedIn: boolean): boolean {
  const labels = lease.metadata.labels ?? {};
  // Skip leasehold's own session, lock and state Leases. Also skip coordinated leader elections (`spec.strategy`), in
  // which the API server picks the leader.
  if (labels[ROLE_LABEL] !== undefined || lease.spec?.strategy) return false;
  // A Lease without `leaseTransitions` is a heartbeat, not an election.
  if (typeof lease.spec?.leaseTransitions !== 'number') return false;
  const choice = labels[RECLAIM_LABEL];
  const isOptedIn = choice === ENABLED || (choice !== DISABLED && isNamespaceOptedIn);
  return isOptedIn && !isFree(lease);
}

/**
 * Decides whether a container termination proves that a leader is dead. Three conditions must hold:
 *
 * - The leader's identity matches exactly one Pod, which is in the namespace of the Lease.
 * - Every container that the leader may run in has terminated after the term began.
 * - The leader has not renewed since, by the clocks of both the node and the API server.
 *
 * Returns undefined if anything is unclear. The Lease then expires normally.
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
  // The negated comparison also rejects a missing timestamp, which parses as NaN.
  if (!(acquireTime <= renewTime) || renewedAt === undefined) return undefined;
  const { candidates, elsewhere, isUnique } = holdersOf(holder, known, patterns);
  const [pod, another] = [...candidates, ...elsewhere].filter(
    (one) => !isCreatedAfter(one, renewedAt),
  );
  if (!pod || another || pod.namespace !== metadata.namespace) return undefined;
  // If several processes can use the same identity, a deleted Pod does not prove that the leader is dead. A new Pod
  // with the same name may already use the identity, although the cache does not have that Pod yet.
  if (!isUnique && !known.isPresent(pod.uid)) return undefined;
  const container = metadata.annotations?.[CONTAINER_ANNOTATION] ?? pod.holdingContainer;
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
 * Whether the Pod was created after the last renewal, and so cannot have written that renewal. Both times come from the
 * API server's clock.
 */
function isCreatedAfter({ createdAt }: ObservedPod, renewedAt: number): boolean {
  return createdAt !== undefined && createdAt > renewedAt;
}
