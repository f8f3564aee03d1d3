import {
  lockProblems,
  requestProblem,
  type PodLockProblem,
} from '../../protocol/pod-lock/problems.ts';
import { podLockStates, type PodLockState } from '../../protocol/pod-lock/states.ts';
import type { LockStore } from './lock-store.ts';
import type { LockingPodStore } from './locking-pod-store.ts';

export interface PodLockOverview {
  readonly locks: readonly PodLockState[];
  /** `lock` is undefined if the Pod's request is invalid, or if the Pod lacks the scheduling gate. */
  readonly problems: readonly { problem: PodLockProblem; lock: PodLockState | undefined }[];
}

/**
 * Computes the state and the problems of all Pod locks from the cache, for Events and metrics.
 *
 * @param now - in milliseconds since the epoch
 */
export function podLockOverview(
  lockStore: LockStore,
  pods: LockingPodStore,
  now: number,
): PodLockOverview {
  const records = [...lockStore.all()].flatMap(({ record }) => record ?? []);
  const locks = podLockStates(records, pods);
  const ofLocks = locks.flatMap((lock) =>
    lockProblems(lock, now).map((problem) => ({ problem, lock })),
  );
  const ofPods = [...pods.all()].flatMap((pod) => {
    const problem = requestProblem(pod);
    // Report no problem for a Pod that is already in a lock's queue. Such a Pod keeps its place, even if an edit has
    // made its request invalid.
    const isQueued = problem && pod.isGated && lockStore.locksOfPod(pod.uid).length > 0;
    return problem && !isQueued ? [{ problem, lock: undefined }] : [];
  });
  return { locks, problems: [...ofLocks, ...ofPods] };
}
