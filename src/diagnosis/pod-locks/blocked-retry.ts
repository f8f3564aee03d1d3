import { isOfSameJob } from '../../protocol/pod-lock/entry.ts';
import type { JobHold } from '../../protocol/pod-lock/job-hold.ts';
import type { JobName } from '../../protocol/pod-lock/job.ts';
import type { LockingPod } from '../../protocol/pod-lock/locking-pod.ts';
import { jobText } from '../../protocol/pod-lock/pod-text.ts';
import { MAX_JOB_IDLE_MS } from '../../protocol/pod-lock/release-rules.ts';
import type { PodLockState } from '../../protocol/pod-lock/states.ts';
import { spanText } from '../../util/duration.ts';
import { listed } from '../../util/text.ts';
import type { Command, Problem, RemedyStep } from '../problem.ts';
import { idleSince } from './jobs.ts';
import { showJobEvents } from './remedies.ts';

/** The Job controller retries a rejected Pod at least once a minute, so an older rejection may no longer apply. */
const RECENT_MS = 120_000;
const MAX_SUSPENDED_JOBS = 20;

/** A Job's Event `FailedCreate`. */
export interface Rejection {
  readonly at: number;
  readonly message: string;
}

/** Explains an idle hold whose Job cannot create its next Pod. Undefined if the rejection is outdated. */
export function blockedRetry(
  lock: PodLockState,
  hold: JobHold,
  { at, message }: Rejection,
  now: number,
): Problem<'retry-rejected' | 'quota-deadlock'> | undefined {
  const { job, entries } = hold;
  if (at < (idleSince(lock, hold) ?? now - RECENT_MS)) return undefined;
  if (lock.waiting.some((pod) => isOfSameJob(entries[0], pod))) return undefined;
  const cause = `${jobText(job, lock.namespace)} holds lock ${lock.name}, but cannot create its next Pod`;
  const deadline = `Otherwise the Job loses the lock after ${spanText(MAX_JOB_IDLE_MS)} without a Pod, with its work unfinished`;
  const [exceeded, quota] = /exceeded quota: ([a-z0-9][a-z0-9.-]*).*/.exec(message) ?? [];
  const waiters = lock.waiting.filter(({ namespace }) => namespace === job.namespace);
  if (!exceeded || !quota || waiters.length === 0) {
    return {
      kind: 'retry-rejected',
      severity: 'warning',
      cause: `${cause}: ${message}`,
      remedy: [{ text: `fix that error. ${deadline}` }, showJobEvents(job)],
    };
  }
  const names = waiters.map(({ name }) => name);
  return {
    kind: 'quota-deadlock',
    severity: 'bad',
    cause: `${cause} (${exceeded}). The Pods that are waiting for this lock use quota although they are gated: ${listed(names, 3)}`,
    remedy: [
      {
        text: `raise the quota, or free some of it. ${deadline}. Deleting a waiting Pod does not help if its controller replaces it`,
      },
      {
        text: 'to see the quota',
        command: ['kubectl', 'describe', 'resourcequota', quota, '-n', job.namespace],
      },
      ...suspension(job, waiters),
    ],
  };
}

/** A suspended Job deletes its Pods, and creates no others. */
function suspension(holder: JobName, waiters: readonly LockingPod[]): RemedyStep[] {
  const jobs = new Set(waiters.flatMap(({ ownerJob }) => ownerJob?.name ?? []));
  if (jobs.size === 0) return [];
  const names = [...jobs].slice(-MAX_SUSPENDED_JOBS);
  const patch = (suspend: boolean): Command => {
    const body = JSON.stringify({ spec: { suspend } });
    return ['kubectl', 'patch', 'job', ...names, '-n', holder.namespace, '-p', body];
  };
  return [
    {
      text: 'to free quota, suspend the waiting Jobs, and any that take their place',
      command: patch(true),
    },
    { text: `when Job ${holder.name} has finished, resume them`, command: patch(false) },
  ];
}
