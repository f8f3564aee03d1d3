import type { EntryPod } from '../../protocol/pod-lock/entry.ts';
import type { JobHold } from '../../protocol/pod-lock/job-hold.ts';
import type { Command, RemedyStep } from '../problem.ts';
import { podProblem, type PodLockProblem, type ProblemPod } from './kinds.ts';

export const CHECK_OPERATOR =
  'that an operator is running with Pod locks (chart value operator.podLocks) and watches the namespaces of the Pod and the lock';

export function deletion({ namespace, name }: ProblemPod): Command {
  return ['kubectl', 'delete', 'pod', name, '-n', namespace];
}

/** The deletion that ends a hold. With `scope: job`, the replacement of a deleted Pod would keep the lock. */
export function holderDeletion(holder: EntryPod): Command {
  const { job, namespace } = holder;
  return job ? ['kubectl', 'delete', 'job', job.name, '-n', namespace] : deletion(holder);
}

export function showEvents({ namespace, name }: ProblemPod): RemedyStep {
  return {
    text: "to see the Pod's Events",
    command: ['kubectl', 'describe', 'pod', name, '-n', namespace],
  };
}

export function showJobEvents({ namespace, name }: JobHold['job']): RemedyStep {
  return {
    text: "to see the Job's Events",
    command: ['kubectl', 'describe', 'job', name, '-n', namespace],
  };
}

export function passLockOn(holder: EntryPod): RemedyStep {
  return { text: 'to free the lock for the next waiter', command: holderDeletion(holder) };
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
