import type { Entry } from '../../entry.ts';
import { podOfEntry } from '../entry.ts';
import type { JobName, LockingJob } from '../job.ts';
import { isWaiting, type LockingPod, type WaitingPod } from '../locking-pod.ts';
import { mayStart, timedJob, whyWaiting } from './admission.ts';
import { JOB_RECHECK_MS, type Draft, type Step, type TimeoutCause } from './draft.ts';
import { jobKey, type Arrival, type Facts, type JobReading } from './facts.ts';
import { holdEnd } from './hold-end.ts';

/** The API server truncates `creationTimestamp` to seconds. */
const TRUNCATION_MS = 1_000;
/** This long after its deadline, a Job times out even if its lock is free. */
export const MAX_WAIT_MARGIN_MS = 30_000;
/** With these causes, a Job times out at its deadline. All others may end soon, and so get the margin. */
const BLOCKING: readonly TimeoutCause[] = ['held', 'paused', 'lease-terminating', 'forbidden'];
/** If one of these causes has used up the margin, the operator is not to blame. */
const DELAYING: readonly TimeoutCause[] = ['other-gate', 'rejected', 'holder-ending'];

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
  if (facts.now + latencyMs < deadlineOf(facts, pod, reading) + MAX_WAIT_MARGIN_MS)
    draft.steps.push({ type: 'begin-job', pod, job });
  return false;
}

/** Must be the last rule: while the others have anything to do, the lock may be about to become free. */
export function planTimeouts(draft: Draft): void {
  const isSettled = draft.writes.length === 0 && draft.steps.every(keepsLockHeld);
  const planned = new Set<string>();
  for (const arrival of draft.facts.jobLocks ? draft.facts.waiting() : []) {
    const name = timedJob(draft.facts, arrival.pod);
    if (!name || planned.has(jobKey(name))) continue;
    planned.add(jobKey(name));
    planTimeout(draft, arrival, name, isSettled);
  }
}

/** Such a step frees nothing, and admission control may reject it for ever. So no timeout waits for it. */
function keepsLockHeld({ type }: Step): boolean {
  return type === 'ungate' || type === 'add-finalizer';
}

function planTimeout(
  draft: Draft,
  { pod, seenAt }: Arrival,
  name: JobName,
  isSettled: boolean,
): void {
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
  if (!isOverdue && !isSettled) return;
  const cause = causeOf(draft, pod, isOverdue);
  if (!cause) return;
  if (DELAYING.includes(cause)) draft.delayed.push(pod.uid);
  if (!isOverdue && !BLOCKING.includes(cause)) return;
  const job = draft.read(name)?.job;
  if (job?.state !== 'active') return;
  const isSkipped = job.onTimeout === 'skip' && job.cronJob !== undefined;
  draft.steps.push({ type: isSkipped ? 'skip-job' : 'fail-job', pod, job, cause });
}

/** Undefined while reads are pending: no Job may time out behind a holder that only a stale cache still shows. */
function causeOf(draft: Draft, pod: WaitingPod, isOverdue: boolean): TimeoutCause | undefined {
  const { facts } = draft;
  const reason = whyWaiting(facts, pod);
  if (reason === 'other-gate' || reason === 'rejected' || reason === 'forbidden') return reason;
  const holders = reason === 'held' ? (facts.record?.holders ?? []) : [];
  const ending = holders.map((entry) => isEnding(draft, entry));
  if (!isOverdue && !facts.isRecordFresh) {
    draft.steps.push({ type: 'read-record' });
    return undefined;
  }
  if (ending.includes(undefined)) return undefined;
  if (ending.includes(true)) return 'holder-ending';
  if (!isOverdue) return reason;
  return facts.delayed.has(pod.uid) ? 'unblocked-late' : 'operator';
}

/**
 * Whether the holder is being stopped; undefined while its Job is read. The Job shows that before the Pod does, for
 * example when a CronJob replaces a run.
 */
function isEnding(draft: Draft, entry: Entry): boolean | undefined {
  const owner = podOfEntry(entry);
  if (!owner) return false;
  const pod = draft.facts.pods.get(owner.uid);
  // An orphaned Pod keeps running, although the Job in its entry is gone.
  const job = pod ? pod.ownerJob : owner.job;
  const state = job ? draft.read({ ...job, namespace: owner.namespace })?.state : 'active';
  if (!state) return undefined;
  if (holdEnd(draft.facts, entry)) return false;
  return pod?.deletionDeadline !== undefined || (state !== 'active' && state !== 'unreadable');
}

function canTimeOut({ state, hasBegun, onTimeout }: LockingJob): boolean {
  return state !== 'finishing' && !hasBegun && onTimeout !== undefined;
}

/** When `max-wait` ends. The operator's wall clock may be wrong, so it counts only until the Job has been read. */
function deadlineOf(
  { now, wall }: Facts,
  pod: WaitingPod,
  reading: JobReading | undefined,
): number {
  const offset = reading?.serverTime === undefined ? now - wall : reading.at - reading.serverTime;
  return pod.createdAt + TRUNCATION_MS + maxWaitMs(pod) + offset;
}

export function maxWaitMs({ request }: WaitingPod): number {
  return (request.maxWaitSeconds ?? Infinity) * 1_000;
}
