import { diagnosePodLocks, type PodLockDiagnosis } from '../../diagnosis/pod-locks/problems.ts';
import type { LockStore } from './lock-store.ts';
import type { LockingPodStore } from './locking-pod-store.ts';

/**
 * Computes the state and the problems of all Pod locks from the cache, for Events and metrics.
 *
 * @param now - in milliseconds since the epoch
 */
export function podLockOverview(
  lockStore: LockStore,
  podStore: LockingPodStore,
  now: number,
): PodLockDiagnosis {
  const records = [...lockStore.all()].flatMap(({ record }) => record ?? []);
  const hasLocksOf = (namespace: string): boolean => lockStore.hasListed(namespace);
  // The diagnosis iterates only to find requests, so it need not visit the other Pods of a large cluster.
  const pods = { all: () => podStore.requesting(), get: (uid: string) => podStore.get(uid) };
  return diagnosePodLocks({ records, pods, hasAllPods: true, hasLocksOf }, now);
}
