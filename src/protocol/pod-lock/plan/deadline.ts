import type { LockingJob } from '../job.ts';
import type { WaitingPod } from '../locking-pod.ts';
import type { Facts, JobReading } from './facts.ts';

/** The API server truncates `creationTimestamp` to seconds. */
const TRUNCATION_MS = 1_000;
/** This long after its deadline, a Job times out even if its lock is free. */
export const MAX_WAIT_MARGIN_MS = 30_000;

export function canTimeOut({ state, hasBegun, onTimeout }: LockingJob): boolean {
  return state !== 'finishing' && !hasBegun && onTimeout !== undefined;
}

/** When `max-wait` ends. The operator's wall clock may be wrong, so it counts only until the Job has been read. */
export function deadlineOf(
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

/** Whether the Pod can only time out. It may stay for long, because a policy can reject the timeout of its Job. */
export function isExpired(facts: Facts, pod: WaitingPod, reading: JobReading): boolean {
  if (!reading.job || !canTimeOut(reading.job)) return false;
  if (facts.failedTimeouts.has(pod.uid)) return true;
  return facts.now >= deadlineOf(facts, pod, reading) + MAX_WAIT_MARGIN_MS;
}
