import { unlessThrown } from '../util/errors.ts';
import { lastTick, type Plan, type ScheduleChange, type ScheduleRecord } from './schedule.ts';
import { ticksOf, type Timing } from './ticks.ts';

/**
 * Returns the change that the record must state once a process with `timing` has started the job. Returns
 * `record.change` itself if no write is needed.
 */
export function changeAtStart(
  record: ScheduleRecord,
  timing: Timing,
  now: number,
): ScheduleChange | undefined {
  const { plan, change, pausing, missed, createdAt = now } = record;
  if (!plan || record.isNewer || (change && isSameTiming(change.timing, timing))) return change;
  // After a rollback to the schedule of the latest run, all ticks since that run count again.
  if (isSameTiming(plan, timing)) return undefined;
  const handled = Math.max(
    change?.since ?? lastTick(record) ?? createdAt,
    pausing?.until ?? 0,
    missed?.last ?? 0,
  );
  // `ticksOf()` throws if a manual edit has made the stored schedule invalid.
  const due = unlessThrown(() => ticksOf(change?.timing ?? plan).next(handled)) ?? Infinity;
  // If the previous schedule has missed a tick, backdate the change, so that the new schedule can catch up.
  return { timing, since: due <= now ? handled : now };
}

/** The plan of the latest run, with the schedule that has been deployed since then, if any. */
export function currentPlan({
  plan,
  change,
}: Pick<ScheduleRecord, 'plan' | 'change'>): Plan | undefined {
  return plan && { ...plan, ...change?.timing };
}

function isSameTiming(a: Timing, b: Timing): boolean {
  return (
    a.every === b.every && a.cron === b.cron && (a.timeZone ?? 'UTC') === (b.timeZone ?? 'UTC')
  );
}
