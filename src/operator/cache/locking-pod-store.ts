import { parseVersion } from '../../protocol/lease.ts';
import type { LockingPod } from '../../protocol/pod-lock/locking-pod.ts';
import { Store } from './store.ts';

/**
 * How many deleted Pods to remember as terminated. If such a Pod is forgotten, the operator releases the Pod's lock
 * only after the Pod's grace period.
 */
const MAX_DELETED_PODS = 10_000;

/** All Pods by uid, with the fields that Pod locks need. The store is empty unless Pod locks are enabled. */
export class LockingPodStore extends Store<LockingPod> {
  readonly #ended = new Set<string>();

  constructor() {
    super(({ uid }) => uid);
  }

  /** Whether the Pod was deleted, and its final state proves that none of its containers runs. */
  hasEndedAndIsDeleted(uid: string): boolean {
    return this.#ended.has(uid);
  }

  /** Caches the response to a write, unless the watch has already delivered a newer state. */
  updateFromResponse(pod: LockingPod): void {
    const known = this.get(pod.uid);
    if (known && parseVersion(known.resourceVersion) < parseVersion(pod.resourceVersion)) {
      this.update(pod);
    }
  }

  /**
   * @param last - the Pod's final state. If the watch has missed events (`isAfterGap`), this is only the last known
   *   state, and the Pod may have started since.
   */
  override delete(last: LockingPod, isAfterGap = false): void {
    const wasNeverScheduled = !isAfterGap && last.node === '';
    if (last.end === 'proven' || wasNeverScheduled) this.#ended.add(last.uid);
    const [oldest = ''] = this.#ended;
    if (this.#ended.size > MAX_DELETED_PODS) this.#ended.delete(oldest);
    super.delete(last, isAfterGap);
  }
}
