import { isConflict, isMissing, type Outcome } from '../../../kube/outcome.ts';
import { errorOf } from '../../../kube/status-error.ts';
import { ACQUIRED_CONDITION, TIMEOUT_REASON } from '../../../protocol/pod-lock/job.ts';
import {
  isWaiting,
  type LockingPod,
  type WaitingPod,
} from '../../../protocol/pod-lock/locking-pod.ts';
import { MAX_WAIT_ANNOTATION } from '../../../protocol/pod-lock/request.ts';
import { spanText } from '../../../util/duration.ts';
import type { Context } from '../../context.ts';
import { addCondition, deleteJob, readJob, type ReadJob } from './job-api.ts';
import { lockText } from './wait-text.ts';
import type { Arrival } from './waiting-pods.ts';

/** The Job controller updates a Job right after it has created a Pod, so conflicts are normal. */
const MAX_ATTEMPTS = 4;
/** The API server truncates `creationTimestamp` to seconds. */
const TRUNCATION_MS = 1_000;
const RECHECK_MS = 1_000;
/** This long after its deadline, a Job times out even if its lock is free. */
const OVERDUE_MS = 30_000;

/** The wait of one Job. Times are on the operator's monotonic clock. */
interface Wait {
  /** `max-wait` after the operator first saw the Pod. It depends on no wall clock. */
  readonly latest: number;
  /** Infinity once it is known that the Job cannot time out. */
  deadline: number;
}

/**
 * Enforces `max-wait` for the Jobs of one lock. A Job's start and its timeout are both a compare-and-swap on the Job,
 * and each requires that the other has not happened. So exactly one wins, whatever other operators do.
 */
export class JobTimeouts {
  readonly #context: Context;
  /** By {@link jobKey}. */
  #waits = new Map<string, Wait>();
  #scannedAt = 0;

  constructor(context: Context) {
    this.#context = context;
  }

  /** Returns the oldest waiting Pod of each Job whose deadline has passed. */
  due(arrivals: Iterable<Arrival>): WaitingPod[] {
    const { clock, jobLocks } = this.#context;
    if (!jobLocks) return [];
    const [previous, now] = [this.#waits, clock.now()];
    this.#waits = new Map();
    this.#scannedAt = now;
    const due: WaitingPod[] = [];
    for (const { pod } of arrivals) {
      if (pod.request.maxWaitSeconds === undefined || this.#waits.has(jobKey(pod))) continue;
      const latest = now + maxWaitMs(pod);
      const wait = previous.get(jobKey(pod)) ?? {
        latest,
        deadline: Math.min(latest, now + remainingMs(pod, clock.wall())),
      };
      this.#waits.set(jobKey(pod), wait);
      if (wait.deadline <= now) due.push(pod);
    }
    return due;
  }

  isOverdue(pod: WaitingPod): boolean {
    const { deadline = Infinity } = this.#waits.get(jobKey(pod)) ?? {};
    return this.#scannedAt >= deadline + OVERDUE_MS;
  }

  nextDeadline(): number {
    const recheckAt = this.#context.clock.now() + RECHECK_MS;
    return [...this.#waits.values()].reduce(
      (next, { deadline }) => Math.min(next, deadline > this.#scannedAt ? deadline : recheckAt),
      Infinity,
    );
  }

  /** Must succeed before a Pod is ungated. Returns false if its Job has timed out, or is otherwise inactive. */
  async begin(pod: LockingPod): Promise<boolean> {
    const { requests, clock, report, jobLocks } = this.#context;
    if (!jobLocks || pod.request?.maxWaitSeconds === undefined) return true;
    const message = `the Job got lock ${pod.request.name.original}`;
    const condition = { type: ACQUIRED_CONDITION, reason: 'LockAcquired', message };
    for (let attempt = 1; ; attempt += 1) {
      const job = await this.#read(pod);
      if (!job?.isActive) return false;
      if (job.onTimeout === undefined) return true;
      if (isWaiting(pod) && this.#isTooLate(pod, job)) {
        await this.expire(pod, `${lockText(pod)}, which was not granted in time`);
        return false;
      }
      if (
        job.hasBegun ||
        isStored(await addCondition(requests, job, condition, clock.wall()), job, attempt)
      ) {
        report({ type: 'job-began', job });
        return true;
      }
    }
  }

  /**
   * Fails or skips the Job of a Pod that {@link due} has returned, unless the Job has begun.
   *
   * @param awaited - names the lock and its holders
   */
  async expire(pod: WaitingPod, awaited: string): Promise<void> {
    const { requests, clock, report } = this.#context;
    const message = `timed out after ${spanText(maxWaitMs(pod))} (${MAX_WAIT_ANNOTATION}) waiting for ${awaited}`;
    const condition = { type: 'FailureTarget', reason: TIMEOUT_REASON, message };
    let job = await this.#read(pod);
    for (let attempt = 1; this.#confirmDeadline(pod, job) && job; attempt += 1) {
      const isSkipped = job.onTimeout === 'skip' && job.cronJob !== undefined;
      const written = await (isSkipped
        ? deleteJob(requests, job)
        : addCondition(requests, job, condition, clock.wall()));
      const isConfirmed = isStored(written, job, attempt);
      const after = isConfirmed ? undefined : await this.#read(pod);
      if (isConfirmed || (written.kind === 'unknown' && !after?.isActive)) {
        report({ type: 'job-timed-out', job, outcome: isSkipped ? 'skipped' : 'failed', message });
      }
      job = after;
    }
  }

  /** After an outage of the operator, a grant may come long after the Job's user has given up. */
  #isTooLate(pod: WaitingPod, { hasBegun, serverTime = 0 }: ReadJob): boolean {
    const isOverdue = remainingMs(pod, serverTime - OVERDUE_MS) === 0;
    return isOverdue && !hasBegun && !this.#hasUngatedSibling(pod);
  }

  /** Whether the Job must time out now. Otherwise postpones its deadline. */
  #confirmDeadline(pod: WaitingPod, job: ReadJob | undefined): boolean {
    const wait = this.#waits.get(jobKey(pod));
    if (!wait) return false;
    const now = this.#context.clock.now();
    if (!job?.isActive) {
      // The Pod is about to be deleted, unless a suspended Job is resumed first.
      wait.deadline = now + OVERDUE_MS;
    } else if (job.hasBegun || job.onTimeout === undefined || this.#hasUngatedSibling(pod)) {
      wait.deadline = Infinity;
    } else {
      // The first estimate used the operator's wall clock, which may be ahead of the API server's.
      const deadline = Math.min(wait.latest, now + remainingMs(pod, job.serverTime ?? 0));
      if (deadline <= now) return true;
      wait.deadline = deadline;
    }
    return false;
  }

  /** An older operator starts a Job without adding the condition. */
  #hasUngatedSibling(pod: WaitingPod): boolean {
    return [...this.#context.lockingPods.requesting()].some(
      (other) => !other.isGated && jobKey(other) === jobKey(pod),
    );
  }

  async #read({ namespace, ownerJob }: LockingPod): Promise<ReadJob | undefined> {
    return ownerJob && readJob(this.#context.requests, { namespace, ...ownerJob });
  }
}

/** Returns false if the caller must read the Job again. Throws after a rejection, and after the last attempt. */
function isStored(written: Outcome<unknown>, { name }: ReadJob, attempt: number): boolean {
  if (written.kind === 'done') return true;
  const mayHaveChanged = written.kind === 'unknown' || isConflict(written) || isMissing(written);
  if (mayHaveChanged && attempt < MAX_ATTEMPTS) return false;
  throw errorOf(written, `write Job ${name}`);
}

function jobKey({ namespace, ownerJob }: LockingPod): string {
  return `${namespace}/${ownerJob?.uid ?? ''}`;
}

function maxWaitMs({ request }: WaitingPod): number {
  return (request.maxWaitSeconds ?? Infinity) * 1_000;
}

function remainingMs(pod: WaitingPod, wall: number): number {
  return Math.max(0, pod.createdAt + TRUNCATION_MS + maxWaitMs(pod) - wall);
}
