import { revokeIf } from '../../../admin/repair/revoke.ts';
import { compareAndSwap } from '../../../kube/lease/compare-and-swap.ts';
import { readNode } from '../../../kube/nodes.ts';
import { released } from '../../../protocol/election-lease.ts';
import { microTime, POD_UID_LABEL, ROLE_LABEL, type Lease } from '../../../protocol/lease.ts';
import { heartbeat, isSession } from '../../../protocol/session-lease.ts';
import type { ObservedPod } from '../../cache/observed-pod.ts';
import { failFastContext, listLeases, type Context } from '../../context.ts';
import { leaseOnNode, type LeaseOnNode, type NodeShutdown } from '../../proofs/node-shutdown.ts';
import { WorkQueue } from '../../work-queue.ts';
import type { Controller } from '../controller.ts';
import { endRunsOf } from '../sessions/lost-runs.ts';
import { isReclaimable, readReclaimPolicy } from '../terms/reclaim-policy.ts';

/** The taint does not change a Pod that is already terminating, so the operator polls its Node. */
const NODE_POLL_MS = 2_000;
/** The same interval after a failed read, for example without the permission. */
const NODE_RETRY_MS = 20_000;

type Location = Pick<ObservedPod, 'namespace' | 'node'>;

/** The terminating Pods of one namespace on one lost node. */
interface Stranded {
  /** By uid. */
  readonly pods: Map<string, ObservedPod>;
  /** Their Leases in the last list, and when all of those have expired. Undefined until all Pods were listed. */
  listed?: { readonly leases: readonly LeaseOnNode[]; readonly until: number } | undefined;
}

/**
 * Ends the sessions and terms on a node with the out-of-service taint, which no kubelet can report. It polls a Node
 * only while a terminating Pod there has a Lease that has not expired.
 */
export class LostNodeController implements Controller<Location> {
  readonly #context: Context;
  readonly #stranded = new Map<string, Stranded>();
  readonly #queue: WorkQueue<Location>;

  constructor(context: Context) {
    this.#context = context;
    const namespaceOf = ({ namespace }: Location): string => namespace;
    this.#queue = new WorkQueue(context, {
      controller: 'lost-nodes',
      namespaceOf,
      keyOf,
      maxRetries: Infinity,
    });
  }

  async run(signal: AbortSignal): Promise<void> {
    const { pods } = this.#context;
    for (const pod of pods.all()) if (pod.isStranded) this.#add(pod);
    pods.subscribe((before, after) => {
      if (after?.isStranded && !before?.isStranded) this.#add(after);
    }, signal);
    await this.#queue.run(signal, async ([location]) => {
      if (location) this.#queue.done(location, await this.reconcile(location, signal));
    });
  }

  /** @returns false if a request failed */
  async reconcile(location: Location, signal: AbortSignal): Promise<boolean> {
    const stranded = this.#stranded.get(keyOf(location));
    if (!stranded) return true;
    const { clock, requests } = this.#context;
    const pods = new Map(stranded.pods);
    // List before the taint: soon after it, Kubernetes deletes the Pods, and with them their sessions.
    if (clock.now() >= (stranded.listed?.until ?? 0)) {
      const leases = await this.#list(location.namespace, pods, signal);
      if (!leases) return false;
      // A Pod that was added meanwhile has queued another reconcile.
      if (stranded.pods.size > pods.size) return true;
      if (leases.length === 0) {
        this.#stranded.delete(keyOf(location));
        return true;
      }
      const until = clock.now() + Math.max(...leases.map(({ expiresInMs }) => expiresInMs));
      stranded.listed = { leases, until };
    }
    const earlier = stranded.listed?.leases ?? [];
    const node = await readNode(requests, location.node);
    if (node?.isOutOfService) {
      const current = await this.#list(location.namespace, pods, signal);
      if (!current) return false;
      const uids = new Set(current.map(({ lease }) => lease.metadata.uid));
      const missing = earlier.filter(({ lease }) => !uids.has(lease.metadata.uid));
      const dead = [...current, ...missing].filter(({ isSilent }) => isSilent);
      let isDone = true;
      for (const one of dead) isDone = !signal.aborted && (await this.#end(one)) && isDone;
      if (!isDone) return false;
      stranded.listed = undefined;
    }
    this.#queue.addAfter(location, node ? NODE_POLL_MS : NODE_RETRY_MS);
    return true;
  }

  #add(pod: ObservedPod): void {
    const stranded: Stranded = this.#stranded.get(keyOf(pod)) ?? { pods: new Map() };
    this.#stranded.set(keyOf(pod), stranded);
    stranded.pods.set(pod.uid, pod);
    stranded.listed = undefined;
    this.#queue.add(pod);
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
    if (kind === 'revoked') {
      report({
        type: 'revoked',
        session,
        by: 'out-of-service',
        proof,
        tookMs: clock.now() - startedAt,
      });
    }
    settler.markDead(session, undefined);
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

function keyOf({ namespace, node }: Location): string {
  return `${namespace}/${node}`;
}
