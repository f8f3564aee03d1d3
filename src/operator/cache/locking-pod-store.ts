import { parseVersion } from '../../protocol/lease.ts';
import type { LockingPod } from '../../protocol/pod-lock/locking-pod.ts';
import { Store } from './store.ts';
import { seemsOnLostNode } from '../../protocol/pod-lock/pod-health.ts';

/** How many Pods to remember as ended or started. The lock of a Pod that is forgotten is only released later. */
const MAX_REMEMBERED_PODS = 10_000;

/** All Pods by uid, with the fields that Pod locks need. The store is empty unless Pod locks are enabled. */
export class LockingPodStore extends Store<LockingPod> {
  readonly #forbidden = new Set<string>();
  /** What earlier states have proven about a Pod, if its present state does not show it. By uid. */
  readonly #history = new Map<string, 'started' | 'ended'>();
  /** The nodes of deleted Pods whose node seemed lost. By the Pod's uid. */
  readonly #lostNodes = new Map<string, string>();
  /** By uid. */
  readonly #requesting = new Map<string, LockingPod>();

  constructor() {
    super(({ uid }) => uid);
    this.subscribe((before, after) => {
      if (after && (after.request ?? after.invalid) !== undefined)
        this.#requesting.set(after.uid, after);
      else if (before) this.#requesting.delete(before.uid);
    });
  }

  /** The Pods that request a lock, even if the request is invalid. */
  requesting(): Iterable<LockingPod> {
    return this.#requesting.values();
  }

  /** Whether it is proven that none of the Pod's containers runs, or ever will. The Pod may have been deleted. */
  hasEnded(uid: string): boolean {
    return this.get(uid)?.end === 'proven' || this.#history.get(uid) === 'ended';
  }

  /** Whether the Pod's containers were seen to start. The Pod may have been deleted. */
  hasStarted(uid: string): boolean {
    return this.get(uid)?.hasStarted ?? this.#history.get(uid) === 'started';
  }

  /** The Pod's node, if that node seems lost, and would not start the Pod again after a reboot. */
  lostNodeOf(uid: string): string | undefined {
    const pod = this.get(uid);
    if (!pod) return this.#lostNodes.get(uid);
    return pod.deletionDeadline !== undefined && pod.node !== '' && seemsOnLostNode(pod)
      ? pod.node
      : undefined;
  }

  /** Whether the operator has lost its permission to watch the namespace. Its cached Pods are then stale. */
  isForbidden(namespace: string): boolean {
    return this.#forbidden.has(namespace);
  }

  /** A change notifies the subscribers for each Pod of the namespace, because no watch event will. */
  setForbidden(namespace: string, isForbidden: boolean): void {
    if (isForbidden === this.isForbidden(namespace)) return;
    if (isForbidden) this.#forbidden.add(namespace);
    else this.#forbidden.delete(namespace);
    for (const pod of this.all()) if (pod.namespace === namespace) this.update(pod, true);
  }

  override update(pod: LockingPod, isAfterGap = false): void {
    // A rejection erases the container statuses. So it proves that nothing ran only if it is the kubelet's first report.
    const before = isAfterGap ? undefined : this.get(pod.uid);
    const isFirstReport = before !== undefined && before.admission === undefined;
    if (pod.admission === 'rejected' && isFirstReport) this.#remember(pod.uid, 'ended');
    super.update(pod, isAfterGap);
  }

  /** Caches the response to a write, unless the watch has already delivered a newer state. */
  updateFromResponse(pod: LockingPod): void {
    const known = this.get(pod.uid);
    if (known && parseVersion(known.resourceVersion) < parseVersion(pod.resourceVersion)) {
      this.update(pod, true);
    }
  }

  /**
   * @param last - the Pod's final state. If the watch has missed events (`isAfterGap`), this is only the last known
   *   state, and the Pod may have started since.
   */
  override delete(last: LockingPod, isAfterGap = false): void {
    const wasNeverScheduled = !isAfterGap && last.node === '';
    if (last.end === 'proven' || wasNeverScheduled) this.#remember(last.uid, 'ended');
    else if (last.hasStarted) this.#remember(last.uid, 'started');
    if (seemsOnLostNode(last)) setBounded(this.#lostNodes, last.uid, last.node);
    super.delete(last, isAfterGap);
  }

  #remember(uid: string, state: 'started' | 'ended'): void {
    setBounded(this.#history, uid, state);
  }
}

function setBounded<Value>(byUid: Map<string, Value>, uid: string, value: Value): void {
  byUid.set(uid, value);
  const [oldest = ''] = byUid.keys();
  if (byUid.size > MAX_REMEMBERED_PODS) byUid.delete(oldest);
}
