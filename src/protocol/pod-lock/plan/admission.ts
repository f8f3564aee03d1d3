import { podOfEntry } from '../entry.ts';
import type { JobName } from '../job.ts';
import { isWaiting, type LockingPod } from '../locking-pod.ts';
import { waitReason, type WaitReason } from '../wait-reason.ts';
import { isExpired } from './deadline.ts';
import { JOB_RECHECK_MS, type Draft } from './draft.ts';
import { jobKey, type Facts, type JobReading, type Obstacle } from './facts.ts';

/** How long a Pod counts as admitted. A busy queue then needs only one dry run for each Pod. */
const ADMITTED_TTL_MS = 2_000;
/** How long a Pod stays out of the queue after it was forbidden or rejected. */
const REJECTED_TTL_MS = 60_000;

/** The Pod's Job, if the Pod has `max-wait`. Such a Pod starts only if the state of its Job allows that. */
export function timedJob({ jobLocks }: Facts, pod: LockingPod): JobName | undefined {
  if (!jobLocks || pod.request?.maxWaitSeconds === undefined) return undefined;
  return pod.ownerJob && { ...pod.ownerJob, namespace: pod.namespace };
}

/** Kubernetes leaves the Pods of a terminating Job alone. So those of a Job that cannot time out must run. */
export function mayStart({ state, job }: JobReading): boolean {
  if (state === 'terminating' && job) return job.hasBegun || job.onTimeout === undefined;
  return state === 'active';
}

export function obstacleOf(facts: Facts, pod: LockingPod): Obstacle | undefined {
  if (pod.isOrphaned) return 'orphaned';
  const job = timedJob(facts, pod);
  const reading = job && facts.jobs.get(jobKey(job));
  if (reading && reading.state !== 'unreadable' && !mayStart(reading)) return 'job-inactive';
  const hasExpired = reading && isWaiting(pod) && isExpired(facts, pod, reading);
  return denialOf(facts, pod) ?? (hasExpired ? 'expired' : undefined);
}

function denialOf(facts: Facts, pod: LockingPod): 'forbidden' | 'rejected' | undefined {
  const verdict = facts.admissions.get(pod.uid)?.verdict;
  if (verdict !== 'forbidden') return verdict === 'rejected' ? verdict : undefined;
  // Only the review that precedes an entry counts, and another operator may have made a newer one.
  const isQueued = facts.record?.queue.some((entry) => podOfEntry(entry)?.uid === pod.uid);
  return isQueued ? undefined : verdict;
}

/** Like {@link waitReason}, with what only the operator has read. */
export function whyWaiting(facts: Facts, pod: LockingPod): WaitReason | Obstacle {
  const obstacle = obstacleOf(facts, pod);
  // An expiry is the result of a wait, and not its cause.
  return obstacle && obstacle !== 'expired' ? obstacle : waitReason(pod, facts.record);
}

/**
 * Checks that a Pod could start, before it is queued or gets the lock. After the grant it is too late: its ungating may
 * be in flight, so a gated holder keeps the lock. A Pod stays `blocked` while it is checked again, and so delays nobody.
 */
export function admit(draft: Draft, pod: LockingPod): 'admitted' | 'pending' | 'blocked' {
  const { facts } = draft;
  const obstacle = obstacleOf(facts, pod);
  const job = timedJob(facts, pod);
  if (job && obstacle === 'job-inactive') {
    draft.poll(job, JOB_RECHECK_MS);
    return 'blocked';
  }
  if (obstacle === 'expired') return 'blocked';
  const last = facts.admissions.get(pod.uid);
  const isChecked = last && draft.isFresh(last, obstacle ? REJECTED_TTL_MS : ADMITTED_TTL_MS);
  if (!isChecked) draft.steps.push({ type: 'admit', pod });
  else if (obstacle) draft.requeueBy(last.at + REJECTED_TTL_MS);
  if (obstacle) return 'blocked';
  return (!job || draft.read(job)) && isChecked ? 'admitted' : 'pending';
}
