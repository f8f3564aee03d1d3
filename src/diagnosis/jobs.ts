import {
  isPaused,
  scheduledTickOf,
  type LastRun,
  type MissedTicks,
  type RunEntry,
} from '../protocol/schedule.ts';
import { durationText } from '../util/text.ts';
import {
  openFailures,
  presumedLostAt,
  upcomingProblems,
  type Job,
  type JobProblem,
} from './job-timing.ts';
import type { Problem } from './problem.ts';

interface ObservedJob extends Job {
  readonly namespace: string;
  readonly name: string;
  readonly missed: MissedTicks | undefined;
  /** Why the job's Lease cannot be parsed. */
  readonly unreadable: string | undefined;
}

export type ScheduleProblem = Problem<JobProblem['kind'] | 'job-unreadable'>;
type Explanation = Pick<Problem, 'cause' | 'remedy'>;

export function diagnoseJob(job: ObservedJob, now: number): ScheduleProblem[] {
  if (job.unreadable !== undefined) {
    const cause = `this version cannot run job ${job.name}: ${job.unreadable}`;
    const text =
      'correct the annotations on the Lease of the job, or use the leasehold version that wrote them. If you delete them or the Lease, a scheduled run may be repeated';
    return [{ kind: 'job-unreadable', severity: 'warning', cause, remedy: [{ text }] }];
  }
  const current = upcomingProblems(job).filter(({ from }) => now > from);
  if (current.length === 0 && isPaused(job))
    return [{ kind: 'paused', severity: 'info', ...paused(job) }];
  const failing = now > (presumedLostAt(job) ?? Infinity) ? unfinished : failed;
  return current.map(({ kind, since }) => ({
    kind,
    severity: 'warning',
    since,
    ...{ late, paused, failing }[kind](job, durationText((now - since) / 1_000), since),
  }));
}

function late(job: ObservedJob, duration: string, due: number): Explanation {
  const { name, namespace, plan, missed } = job;
  const isSkipped = plan?.catchUp === 'skip' || due <= (missed?.last ?? -Infinity);
  const text = 'the tick is not caught up. While the application runs, run it';
  return {
    cause: `job ${name} has been due for ${duration}, and no process starts it`,
    remedy: [
      {
        text: 'check whether the application that schedules the job is running',
        command: ['kubectl', 'get', 'pods', '-n', namespace],
      },
      ...(isSkipped ? [{ text, command: triggerCommand(job, due) }] : []),
    ],
  };
}

function paused({ name, namespace, pausing }: ObservedJob, duration?: string): Explanation {
  const details = [pausing?.by && `by ${pausing.by}`, pausing?.reason].filter(Boolean).join(': ');
  const skipped =
    duration === undefined ? '' : `, and has skipped its scheduled runs for ${duration}`;
  return {
    cause: `job ${name} is paused${details && ` (${details})`}${skipped}`,
    remedy: [
      {
        text: 'to resume the job',
        command: ['leasehold', 'resume', name, '-n', namespace],
      },
    ],
  };
}

function failed(job: ObservedJob): Explanation {
  const [run] = openFailures(job);
  const which = run === job.last ? 'the last run' : 'an earlier run';
  return {
    cause: `${which} of job ${job.name} ended with outcome ${String(run?.outcome)}${run?.message ? ` (${run.message})` : ''}, and is not retried`,
    remedy:
      run?.outcome === 'stopped'
        ? [
            {
              text: 'set or raise the option retries, so that another process repeats a stopped run',
            },
            {
              text: 'if the work is incomplete, run the job',
              command: triggerCommand(job, scheduledTickOf(run)),
            },
          ]
        : fixAndTrigger(job, run),
  };
}

function unfinished(job: ObservedJob): Explanation {
  return {
    cause: `the last run of job ${job.name} has no outcome after atMost, and is not retried: its process has probably died`,
    remedy: fixAndTrigger(job, job.run),
  };
}

function fixAndTrigger(job: ObservedJob, run: RunEntry | LastRun | undefined): Problem['remedy'] {
  const command = triggerCommand(job, run && scheduledTickOf(run));
  return [
    { text: `find the reason in the log of ${run?.process ?? 'its process'}` },
    { text: 'when the cause is fixed, run the job', command },
  ];
}

function triggerCommand({ name, namespace }: ObservedJob, tick: number | undefined) {
  const time =
    tick === undefined ? [] : ['--tick', new Date(tick).toISOString().replace('.000Z', 'Z')];
  return ['leasehold', 'trigger', name, ...time, '-n', namespace] as const;
}
