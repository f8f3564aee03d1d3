import { freePlaces, mayEnqueue } from '../../../protocol/pod-lock/enqueue.ts';
import type { WaitingPod } from '../../../protocol/pod-lock/locking-pod.ts';
import type { LockRecord } from '../../../protocol/record.ts';
import type { NamespacedName } from '../../cache/store.ts';
import type { Context } from '../../context.ts';
import { REVIEW_TTL_MS, type LockAccess } from './lock-access.ts';
import { REJECTED_TTL_MS, type UngateCheck } from './ungate-check.ts';
import type { Arrival, WaitingPods } from './waiting-pods.ts';

/**
 * How long to wait before the same Pod is queued again. If the cache of Pods is stale, the Pod may have ended, and
 * another operator then removes each new entry at once.
 */
const ENQUEUE_BACKOFF_MS = 5_000;

interface SelectorDeps {
  readonly waiting: WaitingPods;
  readonly access: LockAccess;
  readonly ungating: UngateCheck;
}

interface Selection {
  readonly arrivals: readonly Arrival[];
  readonly retryAt: number;
}

/** Selects the gated Pods that join the queue of one lock next. It skips Pods that could not start. */
export class PodSelector {
  readonly #context: Context;
  readonly #deps: SelectorDeps;
  readonly #lock: NamespacedName;
  /** When each recently queued Pod may be queued again, by uid. */
  readonly #backoffs = new Map<string, number>();

  constructor(context: Context, deps: SelectorDeps, lock: NamespacedName) {
    this.#context = context;
    this.#deps = deps;
    this.#lock = lock;
  }

  /**
   * Returns the oldest gated Pods that have no entry, as many as the record has room for. `retryAt` is when to check the
   * skipped Pods again; Infinity for never.
   */
  next(record: LockRecord | undefined): Promise<Selection> {
    return this.select(
      freePlaces(record),
      (pod, selected) =>
        mayEnqueue(record, pod) && !selected.some((other) => shareEntry(pod, other.pod)),
    );
  }

  /** Like {@link next}, for any number of places and any filter. */
  async select(
    places: number,
    isEligible: (pod: WaitingPod, selected: readonly Arrival[]) => boolean,
  ): Promise<Selection> {
    const now = this.#context.clock.now();
    for (const [uid, until] of this.#backoffs) if (until <= now) this.#backoffs.delete(uid);
    const arrivals: Arrival[] = [];
    let retryAt = Infinity;
    for (const arrival of this.#deps.waiting.of(this.#lock)) {
      if (arrivals.length === places) break;
      const { pod } = arrival;
      if (!isEligible(pod, arrivals) || this.#isInOtherLock(pod)) continue;
      // The cache keeps the Pods of a deleted namespace for ever.
      if (this.#context.lockingPods.isForbidden(pod.namespace)) continue;
      const skippedUntil = this.#backoffs.get(pod.uid) ?? (await this.#deniedUntil(pod));
      if (skippedUntil === undefined) arrivals.push(arrival);
      else retryAt = Math.min(retryAt, skippedUntil);
    }
    return { arrivals, retryAt };
  }

  /** Must be called after the Pod's entry was written. */
  queued({ uid }: WaitingPod): void {
    this.#backoffs.set(uid, this.#context.clock.now() + ENQUEUE_BACKOFF_MS);
  }

  async #deniedUntil(pod: WaitingPod): Promise<number | undefined> {
    const { clock } = this.#context;
    if (!(await this.#deps.access.isAllowed(pod))) return clock.now() + REVIEW_TTL_MS;
    if (await this.#deps.ungating.isRejected(pod)) return clock.now() + REJECTED_TTL_MS;
    return undefined;
  }

  /** Whether the Pod was queued before its label was edited. It then keeps its place in the first lock. */
  #isInOtherLock({ uid }: WaitingPod): boolean {
    const { namespace, name } = this.#lock;
    return this.#context.lockStore
      .locksOfPod(uid)
      .some((lock) => lock.namespace === namespace && lock.name !== name);
  }
}

/** One Pod waits in the queue for its whole Job. */
function shareEntry(a: WaitingPod, b: WaitingPod): boolean {
  return a.request.scope === 'job' && a.ownerJob?.uid === b.ownerJob?.uid;
}
