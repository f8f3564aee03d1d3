import { podOfEntry } from '../../protocol/pod-lock/entry.ts';
import { mayJoin, type JobHold } from '../../protocol/pod-lock/job-hold.ts';
import { jobText, podText } from '../../protocol/pod-lock/pod-text.ts';
import { MAX_JOB_IDLE_MS } from '../../protocol/pod-lock/release-rules.ts';
import type { PodLockState } from '../../protocol/pod-lock/states.ts';
import { spanText } from '../../util/duration.ts';
import { podProblem, REACTION_MS, type PodLockProblem } from './kinds.ts';
import { CHECK_OPERATOR, holderDeletion, notProcessed } from './remedies.ts';

/** A Job is normally reported as finished within this time after its last Pod. */
const COMPLETION_MS = 5_000;

/** Whether each Pod of the hold has ended or is missing. */
export function isIdle(lock: PodLockState, { entries }: JobHold): boolean {
  return entries.every((entry) => {
    const pod = lock.findPod(podOfEntry(entry)?.uid ?? '');
    return pod ? pod.end !== undefined : lock.hasAllPods;
  });
}

/** Explains a hold that {@link isIdle}. */
export function idleJob(
  lock: PodLockState,
  hold: JobHold,
  now: number,
): PodLockProblem | undefined {
  const {
    job,
    entries: [entry],
  } = hold;
  const owner = podOfEntry(entry);
  if (!owner) return undefined;
  const pod = lock.findPod(owner.uid);
  const since = pod?.reportedAt ?? pod?.lastExitAt ?? pod?.deletedAt;
  const idleMs = now - (since ?? entry.since ?? now);
  if (idleMs < COMPLETION_MS) return undefined;
  const cause = `${jobText(job, lock.namespace)} holds lock ${lock.name}, but has no running Pod`;
  const limit = spanText(MAX_JOB_IDLE_MS);
  if (pod?.end === 'proven' && since !== undefined) {
    const retry = lock.waiting.find((one) => lock.record && mayJoin(lock.record, hold, one));
    if (retry && Math.min(idleMs, now - retry.createdAt) >= REACTION_MS) {
      return notProcessed(
        retry,
        `${cause}, because its ${podText(retry, lock.namespace)} is still gated`,
      );
    }
    if (idleMs >= MAX_JOB_IDLE_MS + REACTION_MS) {
      return notProcessed(
        pod,
        `${cause} for over ${limit} (the operator counts that time again if it restarts)`,
      );
    }
  }
  const text = `wait for the Job's retry, or fix what its Events report, such as a full quota, or delete the Job. It loses the lock after ${limit} without a Pod. If it has finished, check ${CHECK_OPERATOR}`;
  return podProblem('job-idle', pod ?? owner, {
    cause,
    remedy: [
      { text },
      {
        text: "to see the Job's Events",
        command: ['kubectl', 'describe', 'job', job.name, '-n', job.namespace],
      },
      { text: 'to free the lock although the work is unfinished', command: holderDeletion(owner) },
    ],
    since,
  });
}
