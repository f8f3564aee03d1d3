import { unlessThrown } from '../util/errors.ts';
import { LATE_MS, nextTry } from './occasion.ts';
import { isPaused, type LastRun, type ScheduleRecord } from './schedule.ts';
import { ticksOf } from './ticks.ts';

/** The parts of a schedule that tell whether its job is in trouble. */
interface Job extends Pick<ScheduleRecord, 'plan' | 'run' | 'last' | 'earlier' | 'pausing'> {
  /** When its Lease was created: milliseconds since the epoch. */
  readonly createdAt: number | undefined;
}

/** `late`: no process begins a tick. `paused`: a pause has skipped a tick. `failing`: the last run failed for good. */
export interface JobTrouble {
  readonly kind: 'late' | 'paused' | 'failing';
  /** The first tick that was missed, or when the first of the known runs failed: milliseconds since the epoch. */
  readonly since: number;
}

/** It is no trouble before this time, which may be in the future. */
export interface ComingTrouble extends JobTrouble {
  readonly from: number;
}

/** The troubles of a job until its Lease changes, so that nobody has to compute ticks again and again. */
export function comingTroubles(job: Job): ComingTrouble[] {
  const due = dueTick(job);
  const kind = isPaused(job) ? 'paused' : 'late';
  const failed = kind === 'paused' ? undefined : failedSince(job);
  return [
    ...(due === undefined ? [] : [{ kind, since: due, from: due + LATE_MS } as const]),
    ...(failed === undefined ? [] : [{ kind: 'failing', since: failed, from: failed } as const]),
  ];
}

/** The first tick that no process has begun, although it could. It may be in the future. */
function dueTick({ plan, run, last, pausing, createdAt }: Job): number | undefined {
  const latest = run ?? last;
  // Ticks during a pause stay skipped after it.
  const changed = pausing?.until ?? pausing?.since;
  const begins = latest ? latest.began + (plan?.atLeast ?? 0) : createdAt;
  const known = [latest?.tick, endOf(run, last), begins, changed].filter((at) => at !== undefined);
  if (!plan || known.length === 0) return undefined;
  // Somebody may have edited the plan so that it cannot be read.
  return unlessThrown(() => ticksOf(plan).next(Math.max(...known)));
}

/** Ticks during a run are skipped. */
function endOf(run: ScheduleRecord['run'], last: LastRun | undefined): number | undefined {
  return run ? run.began + run.atMost : (last?.ended ?? last?.began);
}

/** Since when all known runs have failed, up to the last one. In the future if the last one may be tried again until then. */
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
