import { leaseName } from '../../protocol/lease-name.ts';
import { isPaused, tickOf, type ScheduleRecord } from '../../protocol/schedule.ts';
import { pauseView } from '../../inspect/schedule-view.ts';
import { findJob, type JobSnapshot } from '../../primitives/schedule/pause-and-trigger.ts';
import { EXIT } from '../../cli-runtime/exit-codes.ts';
import { momentText, pauseText } from '../output/schedule-lines.ts';
import { durationText } from '../../cli-runtime/output/text.ts';
import type { RepairRun } from './repair-run.ts';

export type JobAction = (run: RepairRun, job: JobSnapshot) => Promise<number>;

export async function withJob(run: RepairRun, name: string, act: JobAction): Promise<number> {
  const { lease } = leaseName(name);
  const job = await findJob(run.casContext, lease);
  if (job) return act(run, job);
  return run.notFound(
    `there is no job ${name} (Lease ${lease}) in namespace ${run.namespace}: check the name and -n`,
    'schedule',
    ['describe', name],
  );
}

export function show(
  run: RepairRun,
  name: string,
  { record, now }: JobSnapshot,
  tick?: number,
): void {
  run.line(`Scheduled job ${name} in namespace ${run.namespace}`);
  run.facts([
    ['state', stateText(record, now())],
    ['last run', lastText(record, now())],
    ...(tick === undefined
      ? []
      : [['tick', `${tickText(tick)} (${fateText(record, tick)})`] as const]),
  ]);
}

/** What has become of a tick so far. */
function fateText({ run, last, earlier, missed }: ScheduleRecord, tick: number): string {
  if (run && tickOf(run) === tick) return 'running';
  const ended = [last, ...earlier].find((one) => one && tickOf(one) === tick);
  const wasMissed = missed && missed.first <= tick && tick <= missed.last;
  return ended?.outcome ?? (wasMissed ? 'was missed' : 'not among the last runs');
}

export function tickText(tick: number): string {
  return momentText(new Date(tick).toISOString());
}

function stateText(record: ScheduleRecord, now: number): string {
  const { run } = record;
  const states = [
    ...(run ? [`running for ${formatSpan(now - run.began)} in process ${run.process}`] : []),
    ...(isPaused(record) ? [`paused ${pauseText(pauseView(record))}`.trimEnd()] : []),
  ];
  return states.length === 0 ? 'idle until its next scheduled run' : states.join('; ');
}

function lastText({ last }: ScheduleRecord, now: number): string {
  if (!last) return 'none yet';
  return `${last.outcome} (started ${formatSpan(now - last.began)} ago by process ${last.process})`;
}

export async function reportDeleted(run: RepairRun, name: string): Promise<number> {
  run.printError(`nothing was changed: the Lease of job ${name} was deleted meanwhile`);
  await run.report({ result: 'missing' });
  return EXIT.noSuchName;
}

function formatSpan(ms: number): string {
  return durationText(Math.max(0, ms) / 1_000);
}
