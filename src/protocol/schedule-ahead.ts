/** A clock that was ahead leaves future times in the Lease of a job, and no tick up to them can begin. */
import { MAX_START_DELAY_MS } from './pending-run.ts';
import { lastTick, type ScheduleRecord, type Unfinished } from './schedule.ts';
import { unfinishedOf } from './unfinished-ticks.ts';

type TimeFields = Pick<ScheduleRecord, 'run' | 'last' | 'missed' | 'pausing'>;

/** The time up to which all ticks have begun, or were missed or skipped. */
export function handledThrough(job: TimeFields): number {
  return Math.max(lastTick(job) ?? 0, job.missed?.last ?? 0, job.pausing?.until ?? 0);
}

/** Whether a stored time is later than an ordinary difference between clocks explains. */
export function isAhead(time: number, now: number): boolean {
  return time - now > MAX_START_DELAY_MS;
}

/** The record without the times after `now`. It counts as resumed now, so that no earlier tick is caught up. */
export function rewound(record: ScheduleRecord, now: number): ScheduleRecord {
  const { run, last, earlier, change, missed } = record;
  const [latest, ...others] = (last ? [last, ...earlier] : []).filter(({ tick }) => tick <= now);
  return {
    ...record,
    // The run stays, because its work may still be in progress.
    run: run && { ...run, tick: Math.min(run.tick, now), began: Math.min(run.began, now) },
    last: latest,
    earlier: others,
    pausing: { since: now, until: now },
    change: change && { ...change, since: Math.min(change.since, now) },
    missed: missed && missed.last <= now ? missed : undefined,
    checkpoint: unfinishedUpTo(unfinishedOf(record), now),
  };
}

function unfinishedUpTo(list: Unfinished, now: number): Unfinished {
  const { ticks, through, forgotten, forgottenThrough } = list;
  return {
    ticks: new Map([...ticks].filter(([tick]) => tick <= now)),
    through: Math.min(through, now),
    // The count must not include ticks that were never due, and it cannot be split.
    forgotten: forgottenThrough > now ? 0 : forgotten,
    forgottenThrough: Math.min(forgottenThrough, now),
  };
}
