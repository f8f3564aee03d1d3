import type { Entry } from '../../../protocol/entry.ts';
import { podOfEntry, type EntryPod } from '../../../protocol/pod-lock/entry.ts';
import type { LockRecord } from '../../../protocol/record.ts';
import { isWatched, type Context } from '../../context.ts';
import type { PodReleaseReason } from '../../events/report.ts';
import { readPod } from './pod-api.ts';

/** Added to the grace period of a Pod whose end the kubelet has not confirmed. The kubelet needs time to kill it. */
const MARGIN_MS = 10_000;
/** How long to wait for the cache, if a Pod exists but is not cached yet. */
const RECHECK_MS = 5_000;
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
}

/**
 * Decides when the entries of Pods may leave one lock. Every reason is final, so a stale cache can only delay a
 * release. A new leader starts the grace periods again.
 */
export class HoldEnds {
  readonly #context: Context;
  /** By Pod uid. */
  readonly #observations = new Map<string, Observation>();

  constructor(context: Context) {
    this.#context = context;
  }

  /** Returns why the entry may be removed. Undefined if the entry must stay, or does not belong to a Pod. */
  reasonFor(entry: Entry): PodReleaseReason | undefined {
    const owner = podOfEntry(entry);
    if (!owner) return undefined;
    const { lockingPods, clock } = this.#context;
    const pod = lockingPods.get(owner.uid);
    if (pod?.end === 'proven' || lockingPods.hasEndedAndIsDeleted(owner.uid)) return 'ended';
    if (owner.untilReady && pod?.isReady && !pod.isGated) return 'ready';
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
    // Another operator is responsible for the Pods of other namespaces.
    const watched = owners.filter(({ namespace }) => isWatched(this.#context, namespace));
    await Promise.all(watched.map((owner) => this.#observePod(owner)));
  }

  /** When the record must be reconciled again, even if nothing changes. Infinity if no timer runs. */
  nextDeadline(record: LockRecord | undefined): number {
    const deadlines = [...(record?.holders ?? []), ...(record?.queue ?? [])].flatMap((entry) => {
      const owner = podOfEntry(entry);
      if (!owner) return [];
      const { limitAt = Infinity, recheckAt = Infinity } = this.#observations.get(owner.uid) ?? {};
      return [limitAt, recheckAt, this.#graceEndsAt(entry, owner)];
    });
    return Math.min(...deadlines);
  }

  #graceEndsAt(entry: Entry, owner: EntryPod): number {
    const { goneSince = Infinity, graceSeconds = 0 } = this.#observations.get(owner.uid) ?? {};
    // Only waiters have `seen`. The operator has not ungated the Pod of a waiter, so nothing can still be running.
    if (entry.seen !== undefined) return goneSince;
    return goneSince + Math.max(owner.graceSeconds, graceSeconds) * 1_000 + MARGIN_MS;
  }

  async #observePod(owner: EntryPod): Promise<void> {
    const { lockingPods, requests, clock } = this.#context;
    const observation = this.#observations.get(owner.uid) ?? {};
    this.#observations.set(owner.uid, observation);
    const pod = lockingPods.get(owner.uid);
    if (!pod) {
      await this.#observeUncached(owner, observation);
      return;
    }
    delete observation.recheckAt;
    observation.graceSeconds = Math.max(observation.graceSeconds ?? 0, pod.graceSeconds);
    if (pod.end === 'unproven') observation.goneSince ??= clock.now();
    if (owner.atMostSeconds === undefined || pod.isGated || 'limitAt' in observation) return;
    // Subtract the time since the ungating by the API server's clock. Otherwise each new leader would start again.
    const read = await readPod(requests, owner);
    const elapsed = (read?.serverTime ?? 0) - (read?.pod.ungatedAt ?? Infinity) - TRUNCATION_MS;
    observation.limitAt = clock.now() + owner.atMostSeconds * 1_000 - Math.max(0, elapsed);
  }

  /** The cache of Pods may be behind the cache of locks. So only a read proves that the Pod is missing. */
  async #observeUncached(owner: EntryPod, observation: Observation): Promise<void> {
    const { requests, clock } = this.#context;
    if ('goneSince' in observation || clock.now() < (observation.recheckAt ?? 0)) return;
    delete observation.recheckAt;
    const read = await readPod(requests, owner);
    if (read) observation.recheckAt = clock.now() + RECHECK_MS;
    else observation.goneSince = clock.now();
  }
}
