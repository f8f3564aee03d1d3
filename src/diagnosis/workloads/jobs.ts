/** Finds annotations for Jobs that cannot work. The chart's _job-locks.tpl has the same rules and words. */
import { MAX_POD_ENTRIES } from '../../protocol/pod-lock/enqueue.ts';
import { hasJobOptions, NOT_A_JOB, type PodLockRequest } from '../../protocol/pod-lock/request.ts';
import type { Admission } from './admission.ts';
import { bad, objectAtPath, setLine, type Workload, type WorkloadProblem } from './workload.ts';

const JOB_CONTROLLER = 'kubernetes.io/job-controller';

export function jobProblem(
  { kind, object }: Workload,
  request: PodLockRequest,
  { lacksJobLocks }: Admission,
): WorkloadProblem | undefined {
  if (!hasJobOptions(request)) return undefined;
  if (kind !== 'Job' && kind !== 'CronJob') {
    const [cause = '', fix = ''] = NOT_A_JOB.invalid.split(': ');
    // The diagnosis of its lock reports such a Pod.
    return kind === 'Pod' ? undefined : bad('not-a-job', cause, fix);
  }
  const path = kind === 'Job' ? 'spec' : 'spec.jobTemplate.spec';
  const { parallelism = 1, managedBy = JOB_CONTROLLER } = objectAtPath(object, path);
  const tooParallel = request.scope && parallelismProblem(request, Number(parallelism), path);
  if (tooParallel) return tooParallel;
  if (request.maxWaitSeconds !== undefined && managedBy !== JOB_CONTROLLER) {
    return bad(
      'job-managed-by',
      'leasehold.dev/max-wait works only with the built-in Job controller',
      `remove the annotation, or remove managedBy from ${path}`,
    );
  }
  if (!lacksJobLocks) return undefined;
  return bad(
    'job-locks-disabled',
    'the annotations leasehold.dev/scope and leasehold.dev/max-wait need Job locks, which are off',
    'remove them, or upgrade the Helm release of leasehold with --reuse-values --set operator.jobLocks=true',
  );
}

function parallelismProblem(
  { mode }: PodLockRequest,
  parallelism: number,
  path: string,
): WorkloadProblem | undefined {
  if (mode === 'permit' && parallelism > 1) {
    return bad(
      'job-parallelism',
      'a Job with leasehold.dev/scope and leasehold.dev/permits has one permit, so its Pods cannot run in parallel',
      `remove one of these annotations, or ${setLine('parallelism: 1', path)}`,
    );
  }
  if (parallelism <= MAX_POD_ENTRIES) return undefined;
  const max = String(MAX_POD_ENTRIES);
  return bad(
    'job-parallelism',
    `at most ${max} Pods can hold a lock together`,
    setLine(`parallelism: ${max}`, path),
  );
}
