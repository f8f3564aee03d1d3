import { readNode } from '../../../kube/nodes.ts';
import type { Entry } from '../../../protocol/entry.ts';
import { podOfEntry, type EntryPod } from '../../../protocol/pod-lock/entry.ts';
import { unconfirmedHoldMs } from '../../../protocol/pod-lock/release-rules.ts';
import type { LockRecord } from '../../../protocol/record.ts';
import { isWatched, type Context } from '../../context.ts';
import type { PodReleaseReason } from '../../events/report.ts';
import { isNamespaceDeleted, readPod } from './pod-api.ts';

/** How often to check whether the namespace of a Pod was deleted, if the operator cannot see its Pods. */
const NAMESPACE_POLL_MS = 10_000;
/** How long to wait for the cache, if a Pod exists but is not cached yet. */
const RECHECK_MS = 5_000;
/** How often to check whether a lost node is out of service. The taint does not change a Pod that is already terminating. */
const NODE_POLL_MS = 2_000;
/** The same interval after a failed read, for example without the permission. */
const NODE_RETRY_MS = 20_000;
/** The API server truncates the timestamps in `managedFields` to seconds. */
const TRUNCATION_MS = 1_000;

/** Times on the operator's monotonic clock. */
interface Observation {
  /** When a read first showed that the Pod is missing, or in a terminal phase without the kubelet's confirmation. */
  goneSince?: number;
  /** The longest grace period that the Pod has had. A forced deletion does not shorten one that the kubelet has begun. */
  graceSeconds?: number;
  /** When `at-most` has passed. */
  limitAt?: number;
  /** When to read the Pod again. */
  recheckAt?: number;
  /** When to read the Pod's lost node again. */
  nodeCheckAt?: number;
  /** Whether the node was out of service after the Pod's deletion had begun. */
  isOutOfService?: boolean;
}

/**
 * Decides when the entries of Pods may leave one lock. Every reason is final, so a stale cache can only delay a
 * release. A new leader starts the grace periods again.
 */
export class HoldEnds {
  readonly #context: Context;
  readonly #lockNamespace: string;
  /** By Pod uid. */
  readonly #observations = new Map<string, Observation>();

  constructor(context: Context, lockNamespace: string) {
    this.#context = context;
    this.#lockNamespace = lockNamespace;
  }

  /** Returns why the entry may be removed. Undefined if the entry must stay, or does not belong to a Pod. */
  reasonFor(entry: Entry): PodReleaseReason | undefined {
    const owner = podOfEntry(entry);
    if (!owner) return undefined;
    const { lockingPods, clock } = this.#context;
    const pod = lockingPods.get(owner.uid);
    if (lockingPods.hasEnded(owner.uid)) return 'ended';
    if ((owner.lockNamespace ?? this.#lockNamespace) !== this.#lockNamespace) return 'copied';
    if (owner.untilReady && pod?.isReady && !pod.isGated) return 'ready';
    if (pod?.finishedContainers.some((name) => name === owner.untilExited)) return 'exited';
    if (this.#observations.get(owner.uid)?.isOutOfService) return 'out-of-service';
    const { limitAt = Infinity } = this.#observations.get(owner.uid) ?? {};
    if (clock.now() >= limitAt) return 'at-most';
    return clock.now() >= this.#graceEndsAt(entry, owner) ? 'unconfirmed' : undefined;
  }

  /** Starts the timers of the record's Pods. It reads a Pod only if the Pod is not cached, or has `at-most`. */
  async observe(record: LockRecord | undefined): Promise<void> {
    const entries = [...(record?.holders ?? []), ...(record?.queue ?? [])];
    const owners = entries
      .filter((entry) => this.reasonFor(entry) === undefined)
      .flatMap((entry) => podOfEntry(entry) ?? []);
    const present = new Set(entries.map((entry) => podOfEntry(entry)?.uid));
    for (const uid of this.#observations.keys()) {
      if (!present.has(uid)) this.#observations.delete(uid);
    }
    await Promise.all(owners.map((owner) => this.#observePod(owner)));
    await Promise.all(owners.map((owner) => this.#observeNode(owner)));
  }

  /**
   * When the record must be reconciled again, even if nothing changes. Infinity if no timer runs.
   *
   * @param kept - entries that stay although their timers have expired
   */
  nextDeadline(record: LockRecord | undefined, kept: readonly Entry[]): number {
    const deadlines = [...(record?.holders ?? []), ...(record?.queue ?? [])].flatMap((entry) => {
      const owner = podOfEntry(entry);
      if (!owner || kept.includes(entry)) return [];
      const {
        limitAt = Infinity,
        recheckAt = Infinity,
        nodeCheckAt = Infinity,
      } = this.#observations.get(owner.uid) ?? {};
      return [limitAt, recheckAt, nodeCheckAt, this.#graceEndsAt(entry, owner)];
    });
    return Math.min(...deadlines);
  }

  #graceEndsAt(entry: Entry, owner: EntryPod): number {
    const { goneSince = Infinity, graceSeconds = 0 } = this.#observations.get(owner.uid) ?? {};
    // Only waiters have `seen`. The operator has not ungated the Pod of a waiter, so nothing can still be running.
    if (entry.seen !== undefined) return goneSince;
    const holdMs = unconfirmedHoldMs({
      graceSeconds: Math.max(owner.graceSeconds, graceSeconds),
      hasStarted: this.#context.lockingPods.hasStarted(owner.uid),
    });
    return goneSince + holdMs;
  }

  async #observePod(owner: EntryPod): Promise<void> {
    const { lockingPods, requests, clock } = this.#context;
    const observation = this.#observations.get(owner.uid) ?? {};
    this.#observations.set(owner.uid, observation);
    const { namespace } = owner;
    if (!isWatched(this.#context, namespace) || lockingPods.isForbidden(namespace)) {
      // The deletion of a namespace also deletes the operator's permission to read the Pods there.
      const isGone = (): Promise<boolean> => isNamespaceDeleted(requests, namespace);
      await this.#poll(observation, isGone, NAMESPACE_POLL_MS);
      return;
    }
    const pod = lockingPods.get(owner.uid);
    if (!pod) {
      // The cache of Pods may be behind the cache of locks. So only a read proves that the Pod is missing.
      const isGone = async (): Promise<boolean> => !(await readPod(requests, owner));
      await this.#poll(observation, isGone, RECHECK_MS);
      return;
    }
    delete observation.recheckAt;
    observation.graceSeconds = Math.max(observation.graceSeconds ?? 0, pod.graceSeconds);
    if (pod.end === 'unproven') observation.goneSince ??= clock.now();
    if (owner.atMostSeconds === undefined || !pod.hasStarted || 'limitAt' in observation) return;
    // The Pod started before its last status update, which the API server has dated. Subtract the time since then, so
    // that a new leader does not start again.
    const read = await readPod(requests, owner);
    const elapsed = (read?.serverTime ?? 0) - (read?.pod.reportedAt ?? Infinity) - TRUNCATION_MS;
    observation.limitAt = clock.now() + owner.atMostSeconds * 1_000 - Math.max(0, elapsed);
  }

  async #observeNode({ uid }: EntryPod): Promise<void> {
    const { lockingPods, requests, clock } = this.#context;
    const observation = this.#observations.get(uid);
    if (!observation || clock.now() < (observation.nodeCheckAt ?? 0)) return;
    delete observation.nodeCheckAt;
    const name = lockingPods.lostNodeOf(uid);
    if (name === undefined) return;
    const node = await readNode(requests, name);
    observation.isOutOfService = node?.isOutOfService ?? false;
    const intervalMs = node ? NODE_POLL_MS : NODE_RETRY_MS;
    // A deadline of now causes the reconcile that releases the lock.
    observation.nodeCheckAt = clock.now() + (observation.isOutOfService ? 0 : intervalMs);
  }

  async #poll(
    observation: Observation,
    isGone: () => Promise<boolean>,
    intervalMs: number,
  ): Promise<void> {
    const { clock } = this.#context;
    if ('goneSince' in observation || clock.now() < (observation.recheckAt ?? 0)) return;
    delete observation.recheckAt;
    if (await isGone()) observation.goneSince = clock.now();
    else observation.recheckAt = clock.now() + intervalMs;
  }
}
