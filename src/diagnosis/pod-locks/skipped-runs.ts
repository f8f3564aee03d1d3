import { ACQUIRED_CONDITION, controllerOf } from '../../protocol/pod-lock/job.ts';
import {
  LOCK_LABEL,
  LOCK_NAMESPACE_ANNOTATION,
  MAX_WAIT_ANNOTATION,
  ON_TIMEOUT_ANNOTATION,
} from '../../protocol/pod-lock/request.ts';
import { ticksOf } from '../../protocol/ticks.ts';
import { isLeaseholdError } from '../../util/errors.ts';
import { list, objectAt, parseTime, text, type Json } from '../../util/lenient-json.ts';
import type { Problem } from '../problem.ts';

/** The threshold of the alert LeaseholdCronJobSkipped. Fewer skips are what `on-timeout: skip` is for. */
const MIN_SKIPS = 3;

/** A CronJob with `on-timeout: skip`. Times are in milliseconds since the epoch. */
export interface SkippingCronJob {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  readonly lock: { readonly namespace: string; readonly name: string };
  readonly cron: string;
  readonly timeZone: string | undefined;
  readonly scheduledAt: number;
  /** The last success, or else the creation. */
  readonly succeededAt: number;
  readonly keepsFailedJobs: boolean;
}

/** A Job of a CronJob. It still exists, so it was not skipped. */
export interface CronRun {
  readonly cronJobUid: string;
  readonly createdAt: number;
  /** When it last got its lock or ended. Undefined while it waits. */
  readonly ranAt: number | undefined;
}

export interface CronHistory {
  /** Undefined if Jobs cannot be listed. */
  readonly runs: readonly CronRun[] | undefined;
  /** Oldest first. */
  readonly events: readonly {
    readonly at: number;
    readonly reason: string;
    readonly message: string;
  }[];
}

/** Returns undefined unless the CronJob is active, and its runs may have been skipped since its last success. */
export function skippingCronJob(cronJob: unknown): SkippingCronJob | undefined {
  const metadata = objectAt(cronJob, 'metadata');
  const spec = objectAt(cronJob, 'spec');
  const status = objectAt(cronJob, 'status');
  const jobSpec = objectAt(objectAt(spec, 'jobTemplate'), 'spec');
  const template = objectAt(objectAt(jobSpec, 'template'), 'metadata');
  const annotations = objectAt(template, 'annotations');
  const lock = text(objectAt(template, 'labels')[LOCK_LABEL]);
  if (lock === '' || annotations[ON_TIMEOUT_ANNOTATION] !== 'skip') return undefined;
  const scheduledAt = parseTime(status.lastScheduleTime) ?? 0;
  const succeededAt = parseTime(status.lastSuccessfulTime ?? metadata.creationTimestamp) ?? 0;
  if (spec.suspend === true || scheduledAt <= succeededAt) return undefined;
  const namespace = text(metadata.namespace);
  return {
    namespace,
    name: text(metadata.name),
    uid: text(metadata.uid),
    lock: { namespace: text(annotations[LOCK_NAMESPACE_ANNOTATION]) || namespace, name: lock },
    cron: text(spec.schedule),
    timeZone: text(spec.timeZone) || undefined,
    scheduledAt,
    succeededAt,
    keepsFailedJobs:
      spec.failedJobsHistoryLimit !== 0 && jobSpec.ttlSecondsAfterFinished === undefined,
  };
}

export function cronRun(job: unknown): CronRun | undefined {
  const metadata = objectAt(job, 'metadata');
  const owner = controllerOf(metadata, 'CronJob');
  if (!owner || metadata.deletionTimestamp !== undefined) return undefined;
  const last = list(objectAt(job, 'status').conditions).findLast(showsRun);
  return {
    cronJobUid: owner.uid,
    createdAt: parseTime(metadata.creationTimestamp) ?? 0,
    ranAt: parseTime(last?.lastTransitionTime),
  };
}

function showsRun({ type, status }: Json): boolean {
  return status === 'True' && [ACQUIRED_CONDITION, 'Complete', 'Failed'].includes(text(type));
}

/** Reports a CronJob whose last runs were all skipped. */
export function skippedRuns(
  cronJob: SkippingCronJob,
  history: CronHistory,
): Problem<'runs-skipped'> | undefined {
  const { namespace, name, lock, succeededAt } = cronJob;
  const { runs = [], events } = history;
  const ranAt = Math.max(
    succeededAt,
    events.findLast(({ reason }) => reason === 'SawCompletedJob')?.at ?? 0,
    ...runs.map((run) => run.ranAt ?? 0),
  );
  const skips = events.filter(({ reason, at }) => reason === 'RunSkipped' && at > ranAt);
  const isProven = skips.length >= MIN_SKIPS;
  if (!isProven && !hasMissingRuns(cronJob, history, ranAt)) return undefined;
  const symptom = isProven
    ? `was skipped at least ${skips.length} times in a row`
    : `has no Job for its last ${MIN_SKIPS} scheduled times. They were probably skipped`;
  const last = skips.at(-1);
  return {
    kind: 'runs-skipped',
    severity: 'warning',
    cause: `CronJob ${name} ${symptom}, because lock ${lock.name} was not granted in time${last ? `. The last Event: ${last.message}` : ''}`,
    remedy: [
      {
        text: `end the holder of the lock if it hangs. Otherwise raise ${MAX_WAIT_ANNOTATION}, or move the schedule`,
      },
      {
        text: "to see the CronJob's Events",
        command: ['kubectl', 'describe', 'cronjob', name, '-n', namespace],
      },
    ],
  };
}

/** Events expire after an hour. The skips of a nightly CronJob then show only as scheduled times without a Job. */
function hasMissingRuns(
  { cron, timeZone, scheduledAt, keepsFailedJobs }: SkippingCronJob,
  { runs }: CronHistory,
  ranAt: number,
): boolean {
  if (!runs || !keepsFailedJobs) return false;
  try {
    const ticks = ticksOf({ every: undefined, cron, timeZone });
    let tick: number | undefined = Math.max(ranAt, ...runs.map(({ createdAt }) => createdAt));
    for (let count = 0; count < MIN_SKIPS && tick !== undefined; count += 1)
      tick = ticks.next(tick);
    return tick !== undefined && tick <= scheduledAt;
  } catch (error) {
    // Kubernetes also accepts schedules such as `@every 1h`.
    if (isLeaseholdError(error)) return false;
    throw error;
  }
}
