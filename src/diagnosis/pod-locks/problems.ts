import { podOfEntry } from '../../protocol/pod-lock/entry.ts';
import {
  isCopied,
  podLockStates,
  type PodLockFacts,
  type PodLockState,
} from '../../protocol/pod-lock/states.ts';
import {
  copiedHolder,
  endedHolder,
  lostNode,
  missingHolder,
  terminatingHolder,
} from './holder-end.ts';
import { idleHolder } from './holder-work.ts';
import type { Holder } from './holder.ts';
import { idleHolds, idleJob } from './jobs.ts';
import type { PodLockProblem } from './kinds.ts';
import { rolloutDeadlock } from './rollout.ts';
import { lostLocks, requestProblem } from './unlocked.ts';
import { waiterProblems } from './waiters.ts';

export interface LocatedProblem {
  /** Undefined if the Pod's request is invalid, or if the Pod lacks the scheduling gate. */
  readonly lock: PodLockState | undefined;
  readonly problem: PodLockProblem;
}

export interface PodLockDiagnosis {
  /** The locks that Pods hold, wait for, or have lost. */
  readonly locks: readonly PodLockState[];
  readonly problems: readonly LocatedProblem[];
}

/**
 * Reports each breach of two invariants:
 *
 * - A Pod that requests a lock and may run is a holder, unless its own option has ended the hold.
 * - A waiter is behind a holder that is visibly working, or behind a Job in its backoff.
 *   The diagnosis of processes covers holders that are not Pods.
 *
 * @param now - in milliseconds since the epoch. A wrong clock only changes when a problem is shown
 */
export function diagnosePodLocks(facts: PodLockFacts, now: number): PodLockDiagnosis {
  const locks: PodLockState[] = [];
  const problems: LocatedProblem[] = [];
  const [holding, queued] = [new Set<string>(), new Set<string>()];
  for (const lock of podLockStates(facts)) {
    const [holders = [], queue = []] = [lock.record?.holders, lock.record?.queue].map((entries) =>
      entries?.flatMap((entry) => podOfEntry(entry) ?? []),
    );
    for (const { uid } of holders) holding.add(`${lock.namespace}/${uid}`);
    for (const { uid } of queue) queued.add(`${lock.namespace}/${uid}`);
    const found = [
      ...lostLocks(lock, now),
      ...holderProblems(lock, now),
      ...idleHolds(lock).flatMap((hold) => idleJob(lock, hold, now) ?? []),
      ...waiterProblems(lock, now),
    ];
    for (const problem of found) problems.push({ lock, problem });
    if ([holders, queue, lock.waiting, found].some(({ length }) => length > 0)) locks.push(lock);
  }
  for (const pod of facts.pods.all()) {
    const problem = requestProblem(pod);
    if (!problem) continue;
    // A Pod keeps its entry, even if an edit has made its request invalid. An orphaned Pod leaves the queue.
    const key = `${pod.lockNamespace}/${pod.uid}`;
    if (!holding.has(key) && !(pod.isGated && problem.kind !== 'orphaned' && queued.has(key)))
      problems.push({ lock: undefined, problem });
  }
  return { locks, problems };
}

/** The holders that have provably ended, however recently. For a caller that confirms them with a second read. */
export function unreleasedHolders(locks: readonly PodLockState[]): LocatedProblem[] {
  return locks.flatMap((lock) =>
    holderProblems(lock, Infinity)
      .filter(({ pod }) => pod.end === 'proven')
      .map((problem) => ({ lock, problem })),
  );
}

function holderProblems(lock: PodLockState, now: number): PodLockProblem[] {
  const holders: Holder[] = [];
  const problems: (PodLockProblem | undefined)[] = [];
  const idle = idleHolds(lock).flatMap(({ entries }) => entries);
  for (const entry of lock.record?.holders ?? []) {
    const options = podOfEntry(entry);
    if (!options || idle.includes(entry)) continue;
    const pod = lock.findPod(options.uid);
    const held = { lock, entry, options };
    if (isCopied(options, pod, lock.namespace)) problems.push(copiedHolder(held));
    else if (!pod) problems.push(missingHolder(held, now));
    else if (pod.end !== undefined) problems.push(endedHolder({ ...held, pod }, now));
    else holders.push({ ...held, pod });
  }
  const ofRunning = holders.map(
    (holder) =>
      lostNode(holder, now) ??
      (holder.pod.deletionDeadline === undefined
        ? (idleHolder(holder, now) ?? rolloutDeadlock(holder, holders, now))
        : terminatingHolder(holder, now)),
  );
  return [...ofRunning, ...problems].filter((problem) => problem !== undefined);
}
