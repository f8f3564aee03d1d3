import {
  upcomingProblems,
  type UpcomingProblem,
  type JobProblem,
} from '../../diagnosis/job-timing.ts';
import type { Lease } from '../../protocol/lease.ts';
import { isSchedule, parseSchedule } from '../../protocol/schedule.ts';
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
  /** The uid of the session that runs the job now. */
  readonly runningSession?: string | undefined;
}

/** The longest-lasting problem of one kind among all jobs of a namespace. */
interface WorstProblem extends Pick<JobProblem, 'kind'> {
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
    return { namespace, name, troubles: upcomingProblems(record), runningSession };
  });
}

/**
 * Returns the longest-lasting problem of each kind in each namespace.
 *
 * @param at - the current time, in milliseconds since the epoch
 */
export function worstProblems(jobs: Iterable<CachedJob>, at: number): Iterable<WorstProblem> {
  const worst = new Map<string, WorstProblem>();
  for (const { namespace, troubles } of jobs) {
    for (const { kind, since, from } of troubles) {
      const key = `${namespace}/${kind}`;
      const lastsMs = at - since;
      if (at <= from || lastsMs <= (worst.get(key)?.lastsMs ?? 0)) continue;
      worst.set(key, { namespace, kind, lastsMs });
    }
  }
  return worst.values();
}
