import {
  upcomingProblems,
  type UpcomingProblem,
  type JobProblem,
} from '../../diagnosis/job-timing.ts';
import type { Lease } from '../../protocol/lease.ts';
import { isSchedule, parseSchedule } from '../../protocol/schedule.ts';
import { handledThrough, isAhead } from '../../protocol/schedule-ahead.ts';
import { unlessThrown } from '../../util/errors.ts';

/** The cached fields of a scheduled job, or of another Lease with the role `state`. */
export interface CachedJob {
  readonly namespace: string;
  readonly name: string;
  /**
   * The job's current problems, and the problems that will begin later unless the job's Lease changes. Empty if the
   * Lease is not a job.
   */
  readonly troubles: readonly UpcomingProblem[];
  /** The time up to which no tick can begin. */
  readonly handledThrough?: number;
  /** The uid of the session that runs the job now. */
  readonly runningSession?: string | undefined;
}

/** The longest-lasting problem of one kind among all jobs of a namespace. */
interface WorstProblem {
  readonly kind: JobProblem['kind'] | 'ahead';
  readonly namespace: string;
  readonly lastsMs: number;
}

/**
 * Converts a Lease into its cached form. Returns undefined if the job's Lease cannot be parsed, and the cache then
 * keeps the job's previous state. That state stays accurate, because no process runs a job with an unparsable Lease.
 */
export function cachedJob(lease: Lease): CachedJob | undefined {
  const { namespace = '', name } = lease.metadata;
  if (!isSchedule(lease)) return { namespace, name, troubles: [] };
  return unlessThrown(() => {
    const record = parseSchedule(lease);
    const runningSession = record.run?.sessionUid;
    const troubles = upcomingProblems(record);
    return { namespace, name, troubles, handledThrough: handledThrough(record), runningSession };
  });
}

/**
 * Returns the longest-lasting problem of each kind in each namespace.
 *
 * @param at - the current time, in milliseconds since the epoch
 */
export function worstProblems(jobs: Iterable<CachedJob>, at: number): Iterable<WorstProblem> {
  const worst = new Map<string, WorstProblem>();
  const add = (problem: WorstProblem): void => {
    const key = `${problem.namespace}/${problem.kind}`;
    if (problem.lastsMs > (worst.get(key)?.lastsMs ?? 0)) worst.set(key, problem);
  };
  for (const { namespace, troubles, handledThrough: through = 0 } of jobs) {
    for (const { kind, since, from } of troubles)
      if (at > from) add({ namespace, kind, lastsMs: at - since });
    // The Lease does not show when the clock was corrected, so report how long the job still waits.
    if (isAhead(through, at)) add({ namespace, kind: 'ahead', lastsMs: through - at });
  }
  return worst.values();
}
