import type { Entry } from '../../protocol/entry.ts';
import { isOfSameJob, podOfEntry } from '../../protocol/pod-lock/entry.ts';
import { jobHolds, type JobHold } from '../../protocol/pod-lock/job-hold.ts';
import type { LockingPod } from '../../protocol/pod-lock/locking-pod.ts';
import { jobText, podText } from '../../protocol/pod-lock/pod-text.ts';
import { MAX_JOB_IDLE_MS, unconfirmedHoldMs } from '../../protocol/pod-lock/release-rules.ts';
import type { PodLockState } from '../../protocol/pod-lock/states.ts';
import { waitReason } from '../../protocol/pod-lock/wait-reason.ts';
import { spanText } from '../../util/duration.ts';
import type { Remedy } from '../problem.ts';
import { endedHolder, missingHolder } from './holder-end.ts';
import type { Holder } from './holder.ts';
import { podProblem, REACTION_MS, type PodLockProblem } from './kinds.ts';
import {
  CHECK_OPERATOR,
  holderDeletion,
  notProcessed,
  showEvents,
  showJobEvents,
} from './remedies.ts';

/**
 * The Job controller's longest backoff. The current one cannot be derived from Pods, because the controller also counts
 * the failures of Pods that no longer exist.
 */
const MAX_BACKOFF_MS = 600_000;

/** The holds in which each Pod has ended or is missing. */
export function idleHolds(lock: PodLockState): JobHold[] {
  return jobHolds(lock.record).filter(({ entries }) =>
    entries.every((entry) => {
      const pod = lock.findPod(podOfEntry(entry)?.uid ?? '');
      return pod ? pod.end !== undefined : lock.hasAllPods;
    }),
  );
}

/** When the last Pod of an idle hold ended. Undefined if that is unknown, as after an eviction. */
export function idleSince(lock: PodLockState, { entries }: JobHold): number | undefined {
  const times = entries.map((entry) => {
    const pod = lock.findPod(podOfEntry(entry)?.uid ?? '');
    return pod?.reportedAt ?? pod?.lastExitAt ?? pod?.deletedAt;
  });
  return times.every((time) => time !== undefined) ? Math.max(...times) : undefined;
}

/** Explains one of the {@link idleHolds}. Undefined while the Job may be in an ordinary backoff. */
export function idleJob(
  lock: PodLockState,
  hold: JobHold,
  now: number,
): PodLockProblem | undefined {
  const holders = hold.entries.flatMap((entry) => {
    const options = podOfEntry(entry);
    return options ? [{ lock, entry, options, pod: lock.findPod(options.uid) }] : [];
  });
  // A Pod whose end is not proven delays both the retry and the release.
  const holder = holders.find(({ pod }) => pod?.end !== 'proven') ?? holders[0];
  if (!holder) return undefined;
  const { pod, options } = holder;
  const retry = gatedRetry(lock, hold);
  const isRetryLate = retry !== undefined && now - retry.createdAt >= REACTION_MS;
  if (!pod) return isRetryLate ? retryBehindMissingPod(holder, retry, now) : undefined;

  const since = idleSince(lock, hold);
  const idleMs = now - (since ?? now);
  const graceMs = pod.end === 'proven' ? 0 : unconfirmedHoldMs(pod);
  if (graceMs > 0 && idleMs < graceMs + REACTION_MS) return endedHolder({ ...holder, pod }, now);
  const cause = `${jobText(hold.job, lock.namespace)} holds lock ${lock.name}, but has no running Pod`;
  if (retry) {
    return isRetryLate && idleMs >= REACTION_MS
      ? notProcessed(
          retry,
          `${cause}, because its ${podText(retry, lock.namespace)} is still gated`,
        )
      : undefined;
  }
  const limit = spanText(MAX_JOB_IDLE_MS);
  if (idleMs >= graceMs + MAX_JOB_IDLE_MS + REACTION_MS) {
    return notProcessed(
      pod,
      `${cause} for over ${limit} (the operator counts that time again if it restarts)`,
    );
  }
  if (idleMs < MAX_BACKOFF_MS + REACTION_MS) return undefined;
  const text = `fix what the Job's Events report, such as a full quota, which waiting Pods also use. The Job loses the lock after ${limit} without a Pod. If it has finished, check ${CHECK_OPERATOR}`;
  return podProblem('job-idle', pod, {
    cause: `${cause} after the longest backoff of ${spanText(MAX_BACKOFF_MS)}`,
    remedy: [
      { text },
      showJobEvents(hold.job),
      {
        text: 'to free the lock although the work is unfinished',
        command: holderDeletion(options),
      },
    ],
    since,
  });
}

/** Pods do not show whether the missing Pod delays the retry, or whether the retry's ungating is rejected. */
function retryBehindMissingPod(
  holder: Omit<Holder, 'pod'>,
  retry: LockingPod,
  now: number,
): PodLockProblem | undefined {
  const problem = missingHolder(holder, now);
  if (!problem) return undefined;
  const [summary, ...commands] = problem.remedy;
  const text = `if the Job's next Pod ${retry.name} has the Event LockFailed, fix that error. Otherwise ${summary.text}`;
  return { ...problem, remedy: [{ text }, showEvents(retry), ...commands] };
}

function gatedRetry({ record, waiting }: PodLockState, hold: JobHold): LockingPod | undefined {
  return waiting.find(
    (pod) => isOfSameJob(hold.entries[0], pod) && waitReason(pod, record) === 'joining',
  );
}

/** What to do about a wait behind this entry, if its Job is between two Pods. A deletion would abort a normal retry. */
export function backoffRemedy(lock: PodLockState, { id }: Entry): Remedy | undefined {
  const hold = idleHolds(lock).find(({ entries }) => entries.some((one) => one.id === id));
  if (!hold) return undefined;
  const text = `wait for the next Pod of ${jobText(hold.job, lock.namespace)}, whose backoff may take ${spanText(MAX_BACKOFF_MS)}. If the Job has finished, or has had no Pod for ${spanText(MAX_JOB_IDLE_MS)}, check ${CHECK_OPERATOR}`;
  return [{ text }, showJobEvents(hold.job)];
}
