import type { LastRun, RunEntry, ScheduleRecord } from '../../../protocol/schedule.ts';
import { cmd } from '../../../cli-runtime/output/command-line.ts';
import type { RepairRun } from '../../repair/repair-run.ts';

/** The Pod of a CronJob is named after it, and after its scheduled time in minutes since the epoch. */
const CRON_JOB_POD = /^(?<name>[a-z0-9.-]+)-(?<minutes>\d{8})-[a-z0-9]{5}$/;
/** The hash in the name of a Deployment's Pod may be eight digits too, but hardly ever such a recent time. */
const MAX_POD_DELAY_MS = 86_400_000;

/** Says how to call a job that `tryRun()` starts. Its record does not show whether a call will come by itself. */
export function printCallAdvice(run: RepairRun, record: ScheduleRecord, need: string): void {
  const runs = [record.run, record.last, ...record.earlier];
  const cronJob = runs.map((one) => one && cronJobOf(one)).find((one) => one !== undefined);
  run.paragraph(
    cronJob === undefined
      ? `${need} If its scheduler calls only once per tick, start the program yourself. For a CronJob:`
      : `${need} CronJob ${cronJob} calls only at its own schedule. To make a call, create a Job, each time with a new name:`,
  );
  const source = cronJob ?? 'NAME';
  const from = `--from=cronjob/${source}`;
  const job = `${source}-${record.version.toString(36).slice(-6)}`;
  run.line(`  ${cmd`kubectl create job ${job} ${from} -n ${run.namespace}`}`);
}

function cronJobOf({ process, began }: RunEntry | LastRun): string | undefined {
  const { name, minutes } = CRON_JOB_POD.exec(process)?.groups ?? {};
  return Math.abs(began - Number(minutes) * 60_000) < MAX_POD_DELAY_MS ? name : undefined;
}
