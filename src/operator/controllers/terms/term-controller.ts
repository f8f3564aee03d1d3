import { collect } from '../../../kube/informer/collection.ts';
import { compareAndSwap } from '../../../kube/lease/compare-and-swap.ts';
import { crashDelayFor } from '../../../protocol/crash-delay.ts';
import { isFree, released } from '../../../protocol/election-lease.ts';
import { leaderPodOf } from '../../../protocol/leader-pod.ts';
import { ENABLED, microTime, ROLE_LABEL, type Lease } from '../../../protocol/lease.ts';
import { isAborted } from '../../../util/abort.ts';
import { pause } from '../../../util/clock.ts';
import { observedPod } from '../../../protocol/observed-pod.ts';
import type { NamespacedName } from '../../cache/store.ts';
import { bodyOf, failFastContext, listLeases, type Context } from '../../context.ts';
import type { Controller } from '../controller.ts';
import { doubtAbout } from '../../events/report.ts';
import { exceptOneRenewal } from '../../../protocol/death-proof.ts';
import type { KnownPods } from '../../proofs/holder-identity.ts';
import { verdictOnTerm, type TermEnd, type TermVerdict } from '../../proofs/term-end.ts';
import { RateLimiter } from '../../rate-limiter.ts';
import { WorkQueue } from '../../work-queue.ts';
import {
  isReclaimable,
  readReclaimPolicy,
  reclaimPolicy,
  type ReclaimPolicy,
} from './reclaim-policy.ts';

const RATE = { burst: 100, perSecond: 100 };

/** The operator's own election. */
interface OwnElection extends NamespacedName {
  readonly isLeader: () => boolean;
}

interface DeadLeader {
  readonly lease: Lease;
  readonly proof: TermEnd;
}

/**
 * Releases the election Lease of a leader whose container has terminated. The write is the same as in a clean shutdown
 * of the leader. Elections of other libraries need an opt-in, because their Lease does not name a Pod. The
 * controller lists the Leases after each termination. It uses no watch, because a watch would deliver every renewal.
 */
export class TermController implements Controller<string> {
  readonly #context: Context;
  readonly #rate: RateLimiter;
  /** Namespaces in which a container has terminated. */
  readonly #queue: WorkQueue<string>;
  readonly #only: OwnElection | undefined;
  /** The releases that have not finished, by Lease and container. */
  readonly #releasing = new Map<string, Promise<boolean>>();

  /** @param only - restricts the controller to this election, and to the time in which this replica is a standby */
  constructor(context: Context, only?: OwnElection) {
    this.#only = only;
    this.#context = context;
    this.#rate = new RateLimiter(context.clock, RATE);
    this.#queue = new WorkQueue<string>(context, { controller: 'terms', namespaceOf: String });
  }

  /** Runs until the signal aborts. Starts with all terminations that are already in the cache. */
  async run(signal: AbortSignal): Promise<void> {
    const { pods } = this.#context;
    const add = (namespace: string): void => {
      if (this.#only?.isLeader()) return;
      if (!this.#only || this.#only.namespace === namespace) this.#queue.add(namespace);
    };
    for (const namespace of pods.namespacesWithTerminations()) add(namespace);
    pods.onTermination(({ namespace }) => add(namespace), signal);
    await this.#queue.run(signal, async ([namespace = '']) => {
      await this.#rate.wait(signal);
      if (signal.aborted) return;
      const releases = await this.reconcile(namespace, signal);
      // Free the worker during the crash delay, because another leader of the namespace may die meanwhile.
      void Promise.all(releases ?? []).then((results) =>
        this.#queue.done(namespace, releases !== undefined && results.every(Boolean)),
      );
    });
    await Promise.all(this.#releasing.values());
  }

  /**
   * Starts to release the Leases of all dead leaders in the namespace, each after its crash delay.
   *
   * @returns whether each release succeeds; undefined if a read failed
   */
  async reconcile(namespace: string, signal: AbortSignal): Promise<Promise<boolean>[] | undefined> {
    const { clock, pods, report } = this.#context;
    const startedAt = clock.now();
    const policy = await readReclaimPolicy(this.#context, namespace, signal);
    if (policy === undefined) return undefined;
    const isInScope = ({ metadata }: Lease): boolean =>
      !this.#only || this.#only.name === metadata.name;
    const listed = await listLeases(
      this.#context,
      `read the elections in namespace ${namespace}`,
      { namespace, selector: `!${ROLE_LABEL}` },
      (lease) => (isInScope(lease) && isReclaimable(lease, policy) ? lease : undefined),
      signal,
    );
    if (!listed) return undefined;
    const known = pods.known(namespace);
    const ended: DeadLeader[] = [];
    for (const lease of listed.leases) {
      const verdict = this.#verdict(lease, known, policy, listed.serverTime);
      if (verdict?.kind === 'dead') ended.push({ lease, proof: verdict.proof });
      else if (verdict?.kind === 'early') this.#queue.addAfter(namespace, verdict.wait);
      else if (verdict) report(doubtAbout(lease, verdict.why, verdict.proof));
    }
    const areAllNamed = ended.every(({ lease }) => leaderPodOf(lease) !== undefined);
    const fresh = areAllNamed ? known : await this.#podsIn(namespace, signal);
    if (!fresh) return undefined;
    // Check again with the freshly listed Pods: the leader's identity may also match a Pod that was not in the cache
    // yet.
    const proven = ended.filter(({ lease, proof }) =>
      isProven(proof, this.#verdict(lease, fresh, policy, listed.serverTime)),
    );
    return proven.map((dead) => {
      const key = `${dead.lease.metadata.uid ?? ''} ${dead.proof.containerID}`;
      const releasing =
        this.#releasing.get(key) ??
        this.#releaseAfterDelay(dead, { known: fresh, policy, startedAt }, signal).finally(() =>
          this.#releasing.delete(key),
        );
      this.#releasing.set(key, releasing);
      return releasing;
    });
  }

  /** @returns false if the release must be retried */
  async #releaseAfterDelay(
    dead: DeadLeader,
    { known, policy, startedAt }: { known: KnownPods; policy: ReclaimPolicy; startedAt: number },
    signal: AbortSignal,
  ): Promise<boolean> {
    const { clock, report } = this.#context;
    const { lease, proof } = dead;
    const { name, namespace = '', uid = '' } = lease.metadata;
    const ttlMs = (lease.spec?.leaseDurationSeconds ?? Infinity) * 1_000;
    const delayMs = crashDelayFor(ttlMs, leaderPodOf(lease)?.crashDelayMs);
    if (delayMs > 0) await pause(clock, delayMs, signal);
    await this.#rate.wait(signal);
    if (isAborted(signal)) return false;
    try {
      if (await this.#release(dead, known, policy)) {
        const tookMs = clock.now() - startedAt;
        report({ type: 'released', namespace, lease: name, leaseUid: uid, proof, tookMs });
      }
      return true;
    } catch (error) {
      report({ type: 'failed', what: `release Lease ${name} in namespace ${namespace}`, error });
      return false;
    }
  }

  #verdict(
    lease: Lease,
    known: KnownPods,
    ofNamespace: ReclaimPolicy,
    serverTime: number | undefined,
  ): TermVerdict | undefined {
    const isOptedIn = reclaimPolicy(lease.metadata.labels, ofNamespace) === ENABLED;
    return verdictOnTerm(lease, { known, patterns: this.#context.patterns, isOptedIn, serverTime });
  }

  /** Releases the Lease by compare-and-swap, unless new renewals show that its leader is alive. */
  #release(
    { lease: read, proof }: DeadLeader,
    known: KnownPods,
    policy: ReclaimPolicy,
  ): Promise<boolean> {
    const { apiOf, clock } = this.#context;
    const { name, namespace = '', uid = '' } = read.metadata;
    const casContext = failFastContext(apiOf(namespace), clock);
    const mayRelease = exceptOneRenewal(read, (renewed) =>
      isProven(proof, this.#verdict(renewed, known, policy, undefined)),
    );
    return compareAndSwap<boolean>(casContext, name, { lease: read }, (lease, inDoubt) => {
      // The Lease was deleted or recreated, so it no longer belongs to this leader.
      if (lease?.metadata.uid !== uid) return { result: false };
      if (!isReclaimable(lease, policy)) return { result: inDoubt && isFree(lease) };
      // Another program has renewed. Its identity may belong to a Pod that `known` lacks.
      if (leaderPodOf(lease)?.uid !== leaderPodOf(read)?.uid) return { result: false };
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
}

/**
 * Whether a second check (`now`) confirms that the leader is dead. Both checks must be based on the termination of the
 * same container.
 */
function isProven({ containerID }: TermEnd, now: TermVerdict | undefined): boolean {
  return now?.kind === 'dead' && now.proof.containerID === containerID;
}
