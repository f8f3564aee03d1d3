import { NAME_ANNOTATION } from '../lease.ts';
import type { LockRecord } from '../record.ts';
import { podOfEntry, type EntryPod } from './entry.ts';
import { byArrival, isWaiting, type LockingPod, type WaitingPod } from './locking-pod.ts';
import type { PodLockRequest } from './request.ts';

/** A lock, and the Pods that hold or request it. */
export interface PodLockState {
  readonly namespace: string;
  /** The name of the lock's Lease. */
  readonly lease: string;
  /** The name of the lock as users specify it, which may differ from the name of the Lease. */
  readonly name: string;
  /** Undefined if the lock has no Lease. */
  readonly record: LockRecord | undefined;
  /**
   * The gated Pods that wait for the lock, in order. Pods in the Lease's queue come first, then Pods that have no entry
   * yet.
   */
  readonly waiting: readonly WaitingPod[];
  /** The Pods that request the lock, have a fencing token and have not ended, but are no holders. */
  readonly formerHolders: readonly LockingPod[];
  readonly findPod: (uid: string) => LockingPod | undefined;
  /** False if `findPod` may miss a Pod that exists, because some namespaces could not be listed. */
  readonly hasAllPods: boolean;
}

export interface PodLockFacts {
  readonly records: Iterable<LockRecord>;
  readonly pods: { all(): Iterable<LockingPod>; get(uid: string): LockingPod | undefined };
  readonly hasAllPods: boolean;
  /** Whether `records` has all locks of this namespace. */
  readonly hasLocksOf: (namespace: string) => boolean;
}

type GrowingState = PodLockState & { waiting: WaitingPod[]; formerHolders: LockingPod[] };

/** Matches Pods with their locks. Returns the state of each lock that a Pod holds or requests. */
export function podLockStates({
  records,
  pods,
  hasAllPods,
  hasLocksOf,
}: PodLockFacts): PodLockState[] {
  const findPod = (uid: string): LockingPod | undefined => pods.get(uid);
  const byKey = new Map<string, LockRecord>();
  const states = new Map<string, GrowingState>();
  const stateOf = (namespace: string, lease: string, name: string): GrowingState => {
    const key = `${namespace}/${lease}`;
    const lock = { namespace, lease, name, record: byKey.get(key), findPod, hasAllPods };
    const state = states.get(key) ?? { ...lock, waiting: [], formerHolders: [] };
    states.set(key, state);
    return state;
  };
  const requested = ({ namespace, name }: PodLockRequest): GrowingState =>
    stateOf(namespace, name.lease, name.original);
  const withEntry = new Set<string>();
  const holds = new Set<string>();
  for (const record of records) {
    const { namespace = '', name: lease, annotations } = record.lease.metadata;
    byKey.set(`${namespace}/${lease}`, record);
    const [holding = [], queued = []] = [record.holders, record.queue].map((entries) =>
      entries.map(podOfEntry).filter((pod) => pod !== undefined),
    );
    if (holding.length + queued.length === 0) continue;
    for (const { uid } of [...holding, ...queued]) withEntry.add(`${namespace}/${uid}`);
    for (const { uid } of holding) holds.add(`${namespace}/${lease}/${uid}`);
    const { waiting } = stateOf(namespace, lease, annotations?.[NAME_ANNOTATION] ?? lease);
    for (const owner of queued) {
      const pod = findPod(owner.uid);
      if (pod && isWaiting(pod) && !isCopied(owner, pod, namespace)) waiting.push(pod);
    }
  }
  for (const pod of [...pods.all()].filter(isWaiting).sort(byArrival)) {
    if (!withEntry.has(`${pod.request.namespace}/${pod.uid}`))
      requested(pod.request).waiting.push(pod);
  }
  for (const pod of pods.all()) {
    const { request, fence, end, uid } = pod;
    if (!request || fence === undefined || end !== undefined || !hasLocksOf(request.namespace))
      continue;
    if (!holds.has(`${request.namespace}/${request.name.lease}/${uid}`))
      requested(request).formerHolders.push(pod);
  }
  return [...states.values()];
}

/**
 * Whether an entry was copied from a lock of another namespace, as a restore from a backup does. Undefined if that is
 * unknown, because the entry names no namespace, and its Pod is in another namespace and was not read.
 */
export function isCopied(
  owner: EntryPod,
  pod: LockingPod | undefined,
  lockNamespace: string,
): boolean | undefined {
  if (owner.lockNamespace !== undefined) return owner.lockNamespace !== lockNamespace;
  if (owner.namespace === lockNamespace) return false;
  return pod && pod.lockNamespace !== lockNamespace;
}
