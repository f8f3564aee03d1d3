import type { LockingPod } from '../../protocol/pod-lock/locking-pod.ts';
import { seemsOnLostNode } from '../../protocol/pod-lock/pod-health.ts';
import { podText } from '../../protocol/pod-lock/pod-text.ts';
import { LOCK_GATE, LOCK_LABEL, MAX_WAIT_ANNOTATION } from '../../protocol/pod-lock/request.ts';
import type { PodLockState } from '../../protocol/pod-lock/states.ts';
import { waitReason } from '../../protocol/pod-lock/wait-reason.ts';
import { podProblem, REACTION_MS, type PodLockProblem } from './kinds.ts';
import { deletion, replacePod } from './remedies.ts';

/** Returns a problem if the Pod's lock request is invalid, or if no operator has removed its missing gate. */
export function requestProblem(pod: LockingPod): PodLockProblem | undefined {
  if (pod.end !== undefined || (pod.request ?? pod.invalid) === undefined) return undefined;
  if (pod.isGated && waitReason(pod, undefined) === 'orphaned') return orphanedPod(pod);
  if (pod.invalid !== undefined && (pod.isGated || pod.fence !== undefined)) {
    return podProblem('invalid-request', pod, {
      cause: `Pod ${pod.name} ${pod.isGated ? 'cannot start, because' : 'might be running without its lock. Also,'} ${pod.invalid}`,
      remedy: [{ text: 'correct the Pod template, and replace the Pod' }, replacePod(pod)],
    });
  }
  if (pod.isGated || pod.fence !== undefined) return undefined;
  const text = `add "schedulingGates: [{ name: ${LOCK_GATE} }]" to the Pod template, and replace the Pod. If the template already has the gate, find out what removed it from the Pod`;
  return podProblem('not-gated', pod, {
    cause: `Pod ${pod.name} has the label ${LOCK_LABEL} but no scheduling gate, so it runs without the lock`,
    remedy: [{ text }, replacePod(pod)],
  });
}

/** @param subject - the start of the cause */
export function orphanedPod(pod: LockingPod, subject = `Pod ${pod.name}`): PodLockProblem {
  const text = `delete the Pod. If its Job was deleted with --cascade=orphan, create the Job again to run the work. If it never had a Job, remove ${MAX_WAIT_ANNOTATION} from its template`;
  return podProblem('orphaned', pod, {
    cause: `${subject} will never start, because it has ${MAX_WAIT_ANNOTATION} and no Job`,
    remedy: [{ text }, { text: 'to delete the Pod', command: deletion(pod) }],
  });
}

/** Finds the Pods that have a fencing token and may run, but are no holders, whatever the cause. */
export function lostLocks(lock: PodLockState, now: number): PodLockProblem[] {
  const text =
    'delete the Pod, because it cannot get the lock back. Its replacement waits for the lock';
  return (
    lock.formerHolders
      // The Lease may have been read before a recent grant.
      .filter((pod) => now - (pod.ungatedAt ?? pod.createdAt) >= REACTION_MS)
      .filter((pod) => !mayHaveEndedByOption(pod, now))
      // The out-of-service taint releases the lock before Kubernetes has removed the Pod.
      .filter((pod) => pod.deletionDeadline === undefined || !seemsOnLostNode(pod))
      .map((pod) =>
        podProblem('lock-lost', pod, {
          cause: `${podText(pod, lock.namespace)} runs without lock ${lock.name}. The lock may have been released by force or its Lease deleted, or the Pod was relabelled or restored from a backup`,
          remedy: [{ text }, { text: 'to stop the Pod', command: deletion(pod) }],
        }),
      )
  );
}

/** A Pod whose `until` or `at-most` has ended its hold is expected to run without the lock. */
function mayHaveEndedByOption(pod: LockingPod, now: number): boolean {
  const { untilReady, untilExited = '', atMostSeconds = Infinity } = pod.request ?? {};
  // The margin allows for a wrong clock.
  const earliestLimit = earliestStart(pod) + atMostSeconds * 1_000 - REACTION_MS;
  return (
    (untilReady === true && !pod.wasNeverReady) ||
    pod.finishedContainers.includes(untilExited) ||
    (pod.phase !== 'Pending' && now >= earliestLimit)
  );
}

/** The earliest time from which `at-most` may count. After a restart, the status no longer shows the first start. */
function earliestStart(pod: LockingPod): number {
  const { createdAt, ungatedAt = createdAt, startedAt = 0, reportedAt = Infinity } = pod;
  if (pod.containers.some(({ restarts }) => restarts > 0)) return ungatedAt;
  // `startedAt` is by the node's clock, so limit it to the API server's timestamps before and after the start.
  return Math.max(ungatedAt, Math.min(startedAt, reportedAt));
}
