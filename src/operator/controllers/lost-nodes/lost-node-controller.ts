import { revokeIf } from '../../../session/revoke.ts';
import { compareAndSwap } from '../../../kube/lease/compare-and-swap.ts';
import { readNode } from '../../../kube/nodes.ts';
import { released } from '../../../protocol/election-lease.ts';
import { microTime, POD_UID_LABEL, ROLE_LABEL, type Lease } from '../../../protocol/lease.ts';
import { heartbeat, isSession } from '../../../protocol/session-lease.ts';
import { mapConcurrently } from '../../../util/map-concurrently.ts';
import type { ObservedPod } from '../../../protocol/observed-pod.ts';
import { failFastContext, listLeases, type Context } from '../../context.ts';
import { leaseOnNode, type LeaseOnNode, type NodeShutdown } from '../../proofs/node-shutdown.ts';
import { WorkQueue } from '../../work-queue.ts';
import type { Controller } from '../controller.ts';
import { endRunsOf } from '../sessions/lost-runs.ts';
import { isReclaimable, readReclaimPolicy } from '../terms/reclaim-policy.ts';
import { RELIST_MS, trackLeases, type TrackedLease } from './tracked-leases.ts';

/** The taint does not change a Pod that is already terminating, so the operator polls its Node. */
const NODE_POLL_MS = 2_000;
/** The same interval if all Leases have expired, or the Node cannot be read, for example without the permission. */
const SLOW_POLL_MS = 20_000;
/** Kubernetes marks the Pods of a lost node one by one. This delay lets them share a list. */
const BATCH_MS = 1_000;
const CONCURRENT_READS = 4;

interface LostPod extends ObservedPod {
  /** When the operator learned of the deletion. */
  readonly deletedAt?: number;
}

/** The Pods of one namespace whose nodes seem lost. */
interface LostPods {
  /** By uid. */
  readonly pods: Map<string, LostPod>;
  leases: readonly TrackedLease[];
  /** When the next list is due. */
  listAt: number;
}

/**
 * Ends the sessions and terms on a node with the out-of-service taint, which no kubelet can report. It polls a Node
 * only while a terminating or recently deleted Pod there has a Lease.
 */
export class LostNodeController implements Controller<string> {
  readonly #context: Context;
  /** By namespace. */
  readonly #lost = new Map<string, LostPods>();
  readonly #queue: WorkQueue<string>;

  constructor(context: Context) {
    this.#context = context;
    this.#queue = new WorkQueue<string>(context, {
      controller: 'lost-nodes',
      namespaceOf: String,
      maxRetries: Infinity,
    });
  }

  async run(signal: AbortSignal): Promise<void> {
    const { pods } = this.#context;
    for (const pod of pods.withDeleted()) if (pod.onLostNode) this.#update(pod);
    pods.subscribe((before, after) => {
      const pod = after ?? before;
      if (pod && before?.onLostNode !== after?.onLostNode) this.#update(pod);
    }, signal);
    await this.#queue.run(signal, async ([namespace = '']) => {
      this.#queue.done(namespace, await this.reconcile(namespace, signal));
    });
  }

  /** @returns false if a request failed */
  async reconcile(namespace: string, signal: AbortSignal): Promise<boolean> {
    const lost = this.#lost.get(namespace);
    if (!lost) return true;
    // List before the taint: soon after it, Kubernetes deletes the Pods, and with them their sessions.
    const isDue = this.#context.clock.now() >= lost.listAt;
    if (isDue && !(await this.#refresh(namespace, lost, signal))) return false;
    if (lost.pods.size === 0) this.#lost.delete(namespace);
    const stranded = lost.leases.filter(
      ({ proof }) => lost.pods.get(proof.podUid)?.onLostNode === 'stranded',
    );
    const shutDown = await this.#pollNodes(namespace, stranded);
    if (shutDown.size === 0) return true;
    if (!(await this.#refresh(namespace, lost, signal))) return false;
    const dead = lost.leases.filter(
      ({ proof, isSilent }) => isSilent && shutDown.has(proof.podUid),
    );
    const ended = new Set<TrackedLease>();
    for (const one of dead) if (!signal.aborted && (await this.#end(one))) ended.add(one);
    lost.leases = lost.leases.filter((one) => !ended.has(one));
    // The next list finds a Lease that was renewed instead of ended, and drops the Pods that have none left.
    if (ended.size > 0) lost.listAt = 0;
    return ended.size === dead.length;
  }

  #update(pod: ObservedPod): void {
    const { pods, clock } = this.#context;
    const { namespace, uid } = pod;
    const lost: LostPods = this.#lost.get(namespace) ?? { pods: new Map(), leases: [], listAt: 0 };
    this.#lost.set(namespace, lost);
    const latest: LostPod = pods.get(uid)
      ? pod
      : { ...pod, onLostNode: 'stranded', deletedAt: clock.now() };
    if (latest.onLostNode) {
      lost.pods.set(uid, latest);
      lost.listAt = 0;
    } else lost.pods.delete(uid);
    if (latest.onLostNode === 'stranded') this.#queue.add(namespace);
    else this.#queue.addAfter(namespace, BATCH_MS);
  }

  /** Reads the Nodes of these Leases, and schedules the next poll. Returns the uids of the Pods that are shut down. */
  async #pollNodes(namespace: string, stranded: readonly LeaseOnNode[]): Promise<Set<string>> {
    const shutDown = new Set<string>();
    const byNode = Map.groupBy(stranded, ({ proof }) => proof.node);
    await mapConcurrently([...byNode], CONCURRENT_READS, async ([name, leases]) => {
      const node = await readNode(this.#context.requests, name);
      if (node?.isOutOfService) {
        for (const { proof } of leases) shutDown.add(proof.podUid);
      }
      const isUrgent = node && leases.some(({ isExpired }) => !isExpired);
      this.#queue.addAfter(namespace, isUrgent ? NODE_POLL_MS : SLOW_POLL_MS);
    });
    return shutDown;
  }

  /** Lists the Leases again, and forgets the Pods that have none. Returns false if a request failed. */
  async #refresh(namespace: string, lost: LostPods, signal: AbortSignal): Promise<boolean> {
    const { clock } = this.#context;
    const pods = new Map(lost.pods);
    // Set before the list, because a Pod that changes meanwhile resets it.
    lost.listAt = clock.now() + RELIST_MS;
    const listed = await this.#list(namespace, pods, signal);
    if (!listed) {
      lost.listAt = 0;
      return false;
    }
    const now = clock.now();
    lost.leases = trackLeases(lost.leases, listed, now).filter(({ proof, ttlMs }) => {
      const pod = pods.get(proof.podUid);
      // An election without candidates names its deleted Pod for ever.
      return pod && now - (pod.deletedAt ?? now) < ttlMs;
    });
    const holding = new Set(lost.leases.map(({ proof }) => proof.podUid));
    for (const [uid, pod] of pods) {
      if (!holding.has(uid) && lost.pods.get(uid) === pod) lost.pods.delete(uid);
    }
    return true;
  }

  /** Lists the live sessions and terms of these Pods. Returns undefined if a request failed. */
  async #list(
    namespace: string,
    pods: ReadonlyMap<string, ObservedPod>,
    signal: AbortSignal,
  ): Promise<LeaseOnNode[] | undefined> {
    const context = this.#context;
    const policy = await readReclaimPolicy(context, namespace, signal);
    if (policy === undefined) return undefined;
    const what = `read the Leases of a lost node in namespace ${namespace}`;
    const keep = (lease: Lease): Lease | undefined =>
      isSession(lease) || isReclaimable(lease, policy) ? lease : undefined;
    const found: LeaseOnNode[] = [];
    for (const selector of [`${ROLE_LABEL}=session,${POD_UID_LABEL}`, `!${ROLE_LABEL}`]) {
      const listed = await listLeases(context, what, { namespace, selector }, keep, signal);
      if (!listed) return undefined;
      found.push(
        ...listed.leases.flatMap((lease) => leaseOnNode(lease, pods, listed.serverTime) ?? []),
      );
    }
    return found;
  }

  /** Revokes the session or releases the term, unless it was renewed since the list. Returns false after a failure. */
  async #end({ lease, proof }: LeaseOnNode): Promise<boolean> {
    const { name, uid = '' } = lease.metadata;
    const isUnchanged = (now: Lease): boolean => heartbeat(now, uid) === heartbeat(lease, uid);
    try {
      if (isSession(lease)) return await this.#revoke(lease, proof, isUnchanged);
      await this.#release(lease, proof, isUnchanged);
      return true;
    } catch (error) {
      this.#context.report({
        type: 'failed',
        what: `end Lease ${name} of node ${proof.node}`,
        error,
      });
      return false;
    }
  }

  async #revoke(
    lease: Lease,
    proof: NodeShutdown,
    isUnchanged: (now: Lease) => boolean,
  ): Promise<boolean> {
    const { apiOf, clock, settler, report } = this.#context;
    const { name, namespace = '', uid = '' } = lease.metadata;
    const session = { name, namespace, uid };
    const startedAt = clock.now();
    const { kind } = await revokeIf(failFastContext(apiOf(namespace), clock), lease, isUnchanged);
    if (kind === 'revived' || kind === 'foreign') return true;
    if (kind === 'revoked' || (kind === 'gone' && !settler.isKnownDead(session))) {
      report({
        type: 'revoked',
        session,
        by: 'out-of-service',
        proof,
        tookMs: clock.now() - startedAt,
      });
    }
    settler.markDead(session, proof);
    const isSettled = await settler.settleLocksOf(session);
    await endRunsOf(this.#context, session);
    return isSettled;
  }

  async #release(
    read: Lease,
    shutdown: NodeShutdown,
    isUnchanged: (now: Lease) => boolean,
  ): Promise<void> {
    const { apiOf, clock, report } = this.#context;
    const { name, namespace = '', uid: leaseUid = '' } = read.metadata;
    const startedAt = clock.now();
    const casContext = failFastContext(apiOf(namespace), clock);
    const isReleased = await compareAndSwap(casContext, name, { lease: read }, (lease) => {
      if (!lease || !isUnchanged(lease) || !isReclaimable(lease, 'default'))
        return { result: false };
      const next = released(lease, microTime(clock.wall()), 'ended');
      return { write: () => casContext.api.replace(next), done: () => true };
    });
    if (!isReleased) return;
    const proof = { ...shutdown, holder: read.spec?.holderIdentity ?? '' };
    report({
      type: 'released',
      namespace,
      lease: name,
      leaseUid,
      proof,
      tookMs: clock.now() - startedAt,
    });
  }
}
