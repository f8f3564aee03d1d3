import type { EntryPod } from '../../protocol/pod-lock/entry.ts';
import type { JobName } from '../../protocol/pod-lock/job.ts';
import { probableCronJob, type LockingPod } from '../../protocol/pod-lock/locking-pod.ts';
import type { Command, Remedy, RemedyStep } from '../problem.ts';
import { podProblem, type PodLockProblem, type ProblemPod } from './kinds.ts';

export const CHECK_OPERATOR =
  'that an operator is running with Pod locks (chart value operator.podLocks) and watches the namespaces of the Pod and the lock';

export function deletion({ namespace, name }: ProblemPod): Command {
  return ['kubectl', 'delete', 'pod', name, '-n', namespace];
}

/**
 * If a finalizer keeps the Job, a default deletion hangs and leaves the Pods. A foreground deletion removes the Pods
 * first, even those of a Job that is already terminating.
 */
function jobDeletion({ namespace, name }: JobName): Command {
  return [
    'kubectl',
    'delete',
    'job',
    name,
    '-n',
    namespace,
    '--cascade=foreground',
    '--wait=false',
  ];
}

/** The Job that would keep the lock if only this Pod were deleted. A Pod that was orphaned has none. */
export function holdingJob({ job, namespace }: EntryPod, pod?: LockingPod): JobName | undefined {
  const isOrphaned = pod !== undefined && pod.ownerJob === undefined && pod.end === undefined;
  return job && !isOrphaned ? { ...job, namespace } : undefined;
}

/** The deletion that ends a hold. */
export function holderDeletion(holder: EntryPod, pod?: LockingPod): Command {
  const job = holdingJob(holder, pod);
  return job ? jobDeletion(job) : deletion(holder);
}

/** The alternative to deleting the Pod of a Job. Empty for other Pods. */
export function preventRetry({ ownerJob, namespace }: LockingPod): RemedyStep[] {
  const text = 'its Job may then retry, and take the lock again. To prevent that, delete the Job';
  return ownerJob ? [{ text, command: jobDeletion({ ...ownerJob, namespace }) }] : [];
}

export function showEvents({ namespace, name }: ProblemPod): RemedyStep {
  return {
    text: "to see the Pod's Events",
    command: ['kubectl', 'describe', 'pod', name, '-n', namespace],
  };
}

export function showJobEvents({ namespace, name }: JobName): RemedyStep {
  return {
    text: "to see the Job's Events",
    command: ['kubectl', 'describe', 'job', name, '-n', namespace],
  };
}

/** Frees the lock for good. A controller would replace a deleted Pod from the same template, with the same defect. */
export function removeBrokenHolder(pod: LockingPod): Remedy {
  const { namespace, ownerJob, workload } = pod;
  const text = 'to free the lock for the next waiter';
  if (workload) {
    const summary = `correct the template of ${workload.kind} ${workload.name}, and then delete the Pod. Otherwise its replacement takes the lock again`;
    return [{ text: summary }, replacePod(pod)];
  }
  if (!ownerJob) return [{ text: 'delete the Pod' }, { text, command: deletion(pod) }];
  const cronJob = probableCronJob(pod);
  return [
    {
      text: `delete Job ${ownerJob.name}. If you delete only its Pod, the replacement takes the lock again`,
    },
    ...(cronJob === undefined ? [] : [suspendCronJob(cronJob, namespace)]),
    { text, command: jobDeletion({ ...ownerJob, namespace }) },
  ];
}

function suspendCronJob(name: string, namespace: string): RemedyStep {
  return {
    text: `if the template is wrong, suspend CronJob ${name} until you have corrected it`,
    command: [
      'kubectl',
      'patch',
      'cronjob',
      name,
      '-n',
      namespace,
      '-p',
      '{"spec":{"suspend":true}}',
    ],
  };
}

export function replacePod(pod: ProblemPod): RemedyStep {
  return { text: 'when the template is corrected, delete the Pod', command: deletion(pod) };
}

/** The operator has not done its next step for this Pod. Pods and Leases do not show why. */
export function notProcessed(
  pod: ProblemPod,
  cause: string,
  ...more: RemedyStep[]
): PodLockProblem {
  const text = `fix the error in the Pod's Event LockFailed or LockForbidden. If it has neither, check ${CHECK_OPERATOR}`;
  return podProblem('not-processed', pod, { cause, remedy: [{ text }, showEvents(pod), ...more] });
}
