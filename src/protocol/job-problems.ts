import { unlessThrown } from '../util/errors.ts';
import { LATE_MS, nextTry } from './pending-run.ts';
import { isPaused, type LastRun, type ScheduleRecord } from './schedule.ts';
import { ticksOf } from './ticks.ts';

/** The fields of a schedule that determine whether its job has a problem. */
interface Job extends Pick<ScheduleRecord, 'plan' | 'run' | 'last' | 'earlier' | 'pausing'> {
  /** When the job's Lease was created, as Unix time in ms. */
  readonly createdAt: number | undefined;
}

/**
 * `late`: no process has started a due tick. `paused`: a tick was skipped by a pause. `failing`: the last run failed
 * and has no retry left.
 */
export interface JobProblem {
  readonly kind: 'late' | 'paused' | 'failing';
  /** The first missed tick, or when the first of the known failed runs ended, as Unix time in ms. */
  readonly since: number;
}

/** A problem that applies only from the time `from`, which may be in the future. */
export interface UpcomingProblem extends JobProblem {
  readonly from: number;
}

/**
 * The problems that a job has or will have unless its Lease changes. Callers can cache them instead of recomputing
 * ticks.
 */
export function upcomingProblems(job: Job): UpcomingProblem[] {
  const due = dueTick(job);
  const kind = isPaused(job) ? 'paused' : 'late';
  const failed = kind === 'paused' ? undefined : failedSince(job);
  return [
    ...(due === undefined ? [] : [{ kind, since: due, from: due + LATE_MS } as const]),
    ...(failed === undefined ? [] : [{ kind: 'failing', since: failed, from: failed } as const]),
  ];
}

/** The first tick that a process could start but none has started. It may be in the future. */
function dueTick({ plan, run, last, pausing, createdAt }: Job): number | undefined {
  const latest = run ?? last;
  // Ticks during a pause stay skipped after it.
  const changed = pausing?.until ?? pausing?.since;
  const begins = latest ? latest.began + (plan?.atLeast ?? 0) : createdAt;
  const known = [latest?.tick, endOf(run, last), begins, changed].filter((at) => at !== undefined);
  if (!plan || known.length === 0) return undefined;
  // The plan may be invalid after a manual edit.
  return unlessThrown(() => ticksOf(plan).next(Math.max(...known)));
}

/** Ticks during a run are skipped. */
function endOf(run: ScheduleRecord['run'], last: LastRun | undefined): number | undefined {
  return run ? run.began + run.atMost : (last?.ended ?? last?.began);
}

/**
 * When the current series of failed runs started. If the last run may still be retried, returns the end of its retry
 * window instead.
 */
function failedSince({ plan, last, earlier, pausing }: Job): number | undefined {
  if (!plan || !last) return undefined;
  const runs = [last, ...earlier];
  const good = runs.findIndex(({ outcome }) => outcome === 'done' || outcome === 'stopped');
  const first = runs.slice(0, good === -1 ? undefined : good).at(-1);
  if (!first) return undefined;
  // All tries of a tick count as one.
  const again = first.tick === last.tick && nextTry({ run: undefined, last, pausing }, plan);
  return again ? again.until : (first.ended ?? first.began);
}
