import { podOfEntry } from '../../protocol/pod-lock/entry.ts';
import { isCopied, type PodLockState } from '../../protocol/pod-lock/states.ts';
import { lostNode } from './holder-end.ts';
import type { Holder } from './holder.ts';
import type { LocatedProblem } from './problems.ts';

/** The holders for which only the Node shows a loss. The node controller does not mark a Pod that is already unready. */
export function unreadyHolders(locks: readonly PodLockState[]): Holder[] {
  return locks.flatMap((lock) =>
    (lock.record?.holders ?? []).flatMap((entry) => {
      const options = podOfEntry(entry);
      const pod = options && lock.findPod(options.uid);
      if (!options || !pod || isCopied(options, pod, lock.namespace)) return [];
      const mayRun = pod.node !== '' && pod.end === undefined;
      const isUnmarked = !pod.isReady && pod.nodeNotReadySince === undefined;
      return mayRun && isUnmarked ? [{ lock, entry, options, pod }] : [];
    }),
  );
}

/** @param lostNodes - since when each node has not been ready, by name */
export function unreadyOnLostNodes(
  locks: readonly PodLockState[],
  lostNodes: ReadonlyMap<string, number>,
  now: number,
): LocatedProblem[] {
  return unreadyHolders(locks).flatMap((holder) => {
    const pod = { ...holder.pod, nodeNotReadySince: lostNodes.get(holder.pod.node) };
    const problem = lostNode({ ...holder, pod }, now);
    return problem ? [{ lock: holder.lock, problem }] : [];
  });
}
