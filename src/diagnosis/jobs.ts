import { isPaused } from '../protocol/schedule.ts';
import { durationText } from '../util/text.ts';
import { presumedLostAt, upcomingProblems, type Job, type JobProblem } from './job-timing.ts';
import type { Problem } from './problem.ts';

interface ObservedJob extends Job {
  readonly namespace: string;
  readonly name: string;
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
    ...{ late, paused, failing }[kind](job, durationText((now - since) / 1_000)),
  }));
}

function late({ name, namespace }: ObservedJob, duration: string): Explanation {
  return {
    cause: `job ${name} has been due for ${duration}, and no process starts it`,
    remedy: [
      {
        text: 'check whether the application that schedules the job is running',
        command: ['kubectl', 'get', 'pods', '-n', namespace],
      },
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
  const { name, last } = job;
  return {
    cause: `the last run of job ${name} ended with outcome ${String(last?.outcome)}${last?.message ? ` (${last.message})` : ''}, and is not retried`,
    remedy:
      last?.outcome === 'stopped'
        ? [
            {
              text: 'set or raise the option retries, so that another process repeats a stopped run',
            },
            { text: 'if the work is incomplete, run the job', command: triggerCommand(job) },
          ]
        : fixAndTrigger(job, last?.process),
  };
}

function unfinished(job: ObservedJob): Explanation {
  return {
    cause: `the last run of job ${job.name} has no outcome after atMost, and is not retried: its process has probably died`,
    remedy: fixAndTrigger(job, job.run?.process),
  };
}

function fixAndTrigger(job: ObservedJob, process = 'its process'): Problem['remedy'] {
  return [
    { text: `find the reason in the log of ${process}` },
    { text: 'when the cause is fixed, run the job', command: triggerCommand(job) },
  ];
}

function triggerCommand({ name, namespace }: ObservedJob) {
  return ['leasehold', 'trigger', name, '-n', namespace] as const;
}
