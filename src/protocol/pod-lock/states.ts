import { NAME_ANNOTATION } from '../lease.ts';
import type { LockRecord } from '../record.ts';
import { podOfEntry } from './entry.ts';
import { byArrival, isWaiting, type LockingPod, type WaitingPod } from './locking-pod.ts';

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
  readonly findPod: (uid: string) => LockingPod | undefined;
  /** False if `findPod` may miss a Pod that exists, because some namespaces could not be listed. */
  readonly hasAllPods: boolean;
}

/** Matches Pods with their locks. Returns the state of each lock that a Pod holds or requests. */
export function podLockStates(
  records: Iterable<LockRecord>,
  pods: { all(): Iterable<LockingPod>; get(uid: string): LockingPod | undefined },
  hasAllPods = true,
): PodLockState[] {
  const findPod = (uid: string): LockingPod | undefined => pods.get(uid);
  const lookup = { findPod, hasAllPods };
  const byKey = new Map<string, LockRecord>();
  const states = new Map<string, PodLockState & { waiting: WaitingPod[] }>();
  const withEntry = new Set<string>();
  for (const record of records) {
    const { namespace = '', name: lease, annotations } = record.lease.metadata;
    byKey.set(`${namespace}/${lease}`, record);
    const [holding = [], queued = []] = [record.holders, record.queue].map((entries) =>
      entries.map(podOfEntry).filter((pod) => pod !== undefined),
    );
    if (holding.length + queued.length === 0) continue;
    for (const { uid } of [...holding, ...queued]) withEntry.add(`${namespace}/${uid}`);
    const waiting = queued.flatMap(({ uid }) => findPod(uid) ?? []).filter(isWaiting);
    const name = annotations?.[NAME_ANNOTATION] ?? lease;
    states.set(`${namespace}/${lease}`, { namespace, lease, name, record, waiting, ...lookup });
  }
  for (const pod of [...pods.all()].filter(isWaiting).sort(byArrival)) {
    const { namespace } = pod.request;
    if (withEntry.has(`${namespace}/${pod.uid}`)) continue;
    const { lease, original: name } = pod.request.name;
    const key = `${namespace}/${lease}`;
    const record = byKey.get(key);
    const state = states.get(key) ?? { namespace, lease, name, record, waiting: [], ...lookup };
    state.waiting.push(pod);
    states.set(key, state);
  }
  return [...states.values()];
}
