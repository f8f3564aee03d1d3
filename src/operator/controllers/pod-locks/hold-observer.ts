import { readNode } from '../../../kube/nodes.ts';
import { podOfEntry, type EntryPod } from '../../../protocol/pod-lock/entry.ts';
import type { HoldObservation } from '../../../protocol/pod-lock/plan/facts.ts';
import { holdEnd } from '../../../protocol/pod-lock/plan/hold-end.ts';
import type { LockRecord } from '../../../protocol/record.ts';
import { isWatched, type Context } from '../../context.ts';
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

/** Reads and times what no watch shows about the Pods in one lock. A new leader starts the grace periods again. */
export class HoldObserver {
  /** By Pod uid. */
  readonly observations = new Map<string, HoldObservation>();
  readonly #context: Context;
  readonly #namespace: string;

  constructor(context: Context, lockNamespace: string) {
    this.#context = context;
    this.#namespace = lockNamespace;
  }

  /** Reads a Pod only if it is not cached, or has `at-most`. */
  async observe(record: LockRecord | undefined): Promise<void> {
    const { lockingPods: pods, clock } = this.#context;
    const holds = this.observations;
    const facts = { pods, holds, namespace: this.#namespace, now: clock.now() };
    const left = new Set(holds.keys());
    const reads: Promise<void>[] = [];
    for (const entry of [...(record?.holders ?? []), ...(record?.queue ?? [])]) {
      const owner = podOfEntry(entry);
      if (!owner) continue;
      left.delete(owner.uid);
      const hold = holds.get(owner.uid) ?? {};
      holds.set(owner.uid, hold);
      if (holdEnd(facts, entry)) hold.endedAt ??= facts.now;
      else reads.push(this.#observePod(owner, hold).then(() => this.#observeNode(owner, hold)));
    }
    for (const uid of left) holds.delete(uid);
    await Promise.all(reads);
  }

  async #observePod(owner: EntryPod, observation: HoldObservation): Promise<void> {
    const { lockingPods, requests, clock } = this.#context;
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

  async #observeNode({ uid }: EntryPod, observation: HoldObservation): Promise<void> {
    const { lockingPods, requests, clock } = this.#context;
    if (clock.now() < (observation.nodeCheckAt ?? 0)) return;
    delete observation.nodeCheckAt;
    const name = lockingPods.lostNodeOf(uid);
    if (name === undefined) return;
    const node = await readNode(requests, name);
    observation.isOutOfService = node?.isOutOfService ?? false;
    observation.nodeCheckAt = clock.now() + (node ? NODE_POLL_MS : NODE_RETRY_MS);
  }

  async #poll(
    observation: HoldObservation,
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
