import { MAX_POD_ENTRIES } from '../enqueue.ts';
import type { JobName, LockingJob } from '../job.ts';
import { isWaiting, type LockingPod, type WaitingPod } from '../locking-pod.ts';
import { mayStart, obstacleOf, timedJob, whyWaiting } from './admission.ts';
import { hasEndingHolder, isBehindOthers, jobOf } from './blockers.ts';
import { canTimeOut, deadlineOf, isExpired, MAX_WAIT_MARGIN_MS, maxWaitMs } from './deadline.ts';
import { JOB_RECHECK_MS, type Draft, type Step } from './draft.ts';
import { jobKey, type Arrival, type Facts, type TimeoutCause } from './facts.ts';

/** With these causes, a Job times out at its deadline. All others may end soon, and so get the margin. */
const BLOCKING: readonly TimeoutCause[] = ['held', 'paused', 'lease-terminating', 'forbidden'];
/** If one of these causes has used up the margin, the operator is not to blame. */
const DELAYING: readonly TimeoutCause[] = ['other-gate', 'rejected', 'holder-ending'];

/** The oldest gated Pod of a Job with `max-wait`. */
interface TimedWaiter extends Arrival {
  readonly name: JobName;
  /** How many gated Pods without a known obstacle are older, up to `MAX_POD_ENTRIES`. */
  readonly olderPods: number;
  /** Whether this plan has a step or write for the Pod. */
  readonly isAdvancing: boolean;
}

/**
 * Returns whether the Job of a gated holder lets it start now. A Job's start and its timeout are both a compare-and-swap
 * on the Job, and each requires that the other has not happened. So exactly one wins, whatever other operators do.
 */
export function planBegin(draft: Draft, pod: LockingPod): boolean {
  const { facts } = draft;
  const name = timedJob(facts, pod);
  if (!name || !isWaiting(pod)) return true;
  const reading = draft.read(name);
  if (!reading?.job || !mayStart(reading)) {
    draft.requeueBy(facts.now + JOB_RECHECK_MS);
    return false;
  }
  const { job, latencyMs = 0 } = reading;
  if (!canTimeOut(job)) return true;
  if (!isExpired({ ...facts, now: facts.now + latencyMs }, pod, reading))
    draft.steps.push({ type: 'begin-job', pod, job });
  return false;
}

/** Must be the last rule: while the others have anything to do, the lock may be about to become free. */
export function planTimeouts(draft: Draft): void {
  const { facts } = draft;
  if (!facts.jobLocks) return;
  const isSettled = draft.writes.length === 0 && draft.steps.every(keepsLockHeld);
  const advancing = new Set([
    ...draft.steps.flatMap((step) => ('pod' in step ? step.pod.uid : [])),
    ...draft.writes.flatMap((write) => ('added' in write ? write.added.map(({ uid }) => uid) : [])),
  ]);
  const planned = new Set<string>();
  let olderPods = 0;
  for (const arrival of facts.waiting()) {
    const { pod } = arrival;
    const name = timedJob(facts, pod);
    if (name && !planned.has(jobKey(name))) {
      planned.add(jobKey(name));
      planTimeout(
        draft,
        { ...arrival, name, olderPods, isAdvancing: advancing.has(pod.uid) },
        isSettled,
      );
    }
    if (olderPods < MAX_POD_ENTRIES && pod.otherGates.length === 0 && !obstacleOf(facts, pod))
      olderPods += 1;
  }
}

/** Such a step frees nothing, and admission control may reject it for ever. So no timeout waits for it. */
function keepsLockHeld({ type }: Step): boolean {
  return type === 'ungate' || type === 'add-finalizer';
}

function planTimeout(draft: Draft, waiter: TimedWaiter, isSettled: boolean): void {
  const { pod, seenAt, name, olderPods, isAdvancing } = waiter;
  const { facts } = draft;
  const known = facts.jobs.get(jobKey(name));
  if (known?.state === 'gone' || (known?.job && !canTimeOut(known.job))) return;
  if (known?.job?.state === 'terminating') {
    // While a finalizer keeps the Job, nothing else deletes its Pods.
    draft.steps.push({ type: 'fail-job', pod, job: known.job, cause: 'job-deleted' });
    return;
  }
  const deadline = deadlineOf(facts, pod, known);
  // The second bound depends on no wall clock.
  const dueAt = Math.min(deadline, seenAt + maxWaitMs(pod));
  if (dueAt > facts.startedAt) {
    draft.requeueBy(dueAt);
    return;
  }
  // The Pod is about to be deleted, unless a suspended Job is resumed first.
  if (known?.state === 'suspended' && draft.poll(name, JOB_RECHECK_MS)) return;
  const isOverdue = facts.now >= deadline + MAX_WAIT_MARGIN_MS;
  if (!isOverdue) draft.requeueBy(deadline + MAX_WAIT_MARGIN_MS);
  const decided = facts.failedTimeouts.get(pod.uid);
  // A busy lock is never settled, but its pending work cannot help a Pod that is far enough behind.
  const mustWait = isSettled || (!isAdvancing && isBehindOthers(facts, pod, olderPods));
  if (!decided && !isOverdue && !mustWait) return;
  const cause = decided ?? causeOf(draft, waiter, isOverdue);
  if (!cause) return;
  if (DELAYING.includes(cause)) draft.delayed.push(pod.uid);
  if (!isOverdue && !BLOCKING.includes(cause)) return;
  const job = draft.read(name)?.job;
  if (job?.state !== 'active') return;
  draft.steps.push({ type: isSkipped(facts, pod, job) ? 'skip-job' : 'fail-job', pod, job, cause });
}

/** A holder cannot be passed over. So if its Job cannot be deleted, the Job fails, which frees the lock too. */
function isSkipped(facts: Facts, pod: WaitingPod, job: LockingJob): boolean {
  if (job.onTimeout !== 'skip' || !job.cronJob) return false;
  const isHolder = facts.record?.holders.some((entry) => jobOf(facts, entry)?.uid === job.uid);
  return !isHolder || !facts.failedTimeouts.has(pod.uid);
}

/** Undefined while reads are pending: no Job may time out behind a holder that only a stale cache still shows. */
function causeOf(
  draft: Draft,
  { pod, name, olderPods }: TimedWaiter,
  isOverdue: boolean,
): TimeoutCause | undefined {
  const { facts } = draft;
  const reason = whyWaiting(facts, pod);
  if (reason === 'other-gate' || reason === 'rejected' || reason === 'forbidden') return reason;
  const isHeld =
    reason === 'held' || (reason === 'queueing' && isBehindOthers(facts, pod, olderPods));
  const isEnding = isHeld && hasEndingHolder(draft, name);
  if (!isOverdue && !facts.isRecordFresh) {
    draft.steps.push({ type: 'read-record' });
    return undefined;
  }
  if (isEnding === undefined) return undefined;
  if (isEnding) return 'holder-ending';
  if (!isOverdue) return isHeld ? 'held' : reason;
  return facts.delayed.has(pod.uid) ? 'unblocked-late' : 'operator';
}
