import { confirmationKey } from '../../diagnosis/pod-locks/kinds.ts';
import type { LocatedProblem } from '../../diagnosis/pod-locks/problems.ts';
import { podOfEntry } from '../../protocol/pod-lock/entry.ts';
import type { PodLockState } from '../../protocol/pod-lock/states.ts';
import type { Snapshot } from '../../inspect/snapshot.ts';
import { podText } from '../../protocol/pod-lock/pod-text.ts';
import { listed } from '../../cli-runtime/output/text.ts';
import { keyOf, sentenceOf, type Action, type Problem, type Subject } from '../shared/messages.ts';
import { deleteLockingPod, deletePod } from './actions.ts';
import { remedyAction } from './remedy-action.ts';

/** Finds the problems of Pod locks. Pods with the same problem, such as the replicas of a Deployment, share one entry. */
export function podProblems(snapshot: Snapshot): Problem[] {
  return [...Map.groupBy(snapshot.podLocks.problems(), idOf)].flatMap(([id, [first, ...rest]]) =>
    first ? [problemOf(id, first, rest, snapshot)] : [],
  );
}

function idOf(found: LocatedProblem): string {
  const { kind, pod } = found.problem;
  if (found.lock) return `${kind}/${keyOf(subjectOf(found))}`;
  return `${kind}/${pod.namespace}/${pod.request?.name.lease ?? pod.invalid ?? ''}`;
}

/** A Pod with an invalid request or without a gate takes part in no lock, so the Pod itself is the subject. */
function subjectOf({ lock, problem: { pod } }: LocatedProblem): Subject {
  return lock
    ? { kind: 'lock', namespace: lock.namespace, name: lock.name, lease: lock.lease }
    : { kind: 'pod', namespace: pod.namespace, name: pod.name, lease: pod.name };
}

function problemOf(
  id: string,
  found: LocatedProblem,
  rest: readonly LocatedProblem[],
  snapshot: Snapshot,
): Problem {
  const { lock, problem } = found;
  const { kind, pod, cause, remedy, label, severity } = problem;
  const key = confirmationKey(problem);
  const subject = subjectOf(found);
  const others = rest.map((one) => podText(one.problem.pod, subject.namespace));
  const waiting = lock ? waitingCount(lock, snapshot) : 0;
  const affected = [
    ...(others.length > 0 ? [`The same applies to ${listed(others, 2)}.`] : []),
    ...(waiting > 0 ? [`${waiting} waiting.`] : []),
  ];
  const action = actionOf(found);
  return {
    ...subject,
    id,
    state: label,
    tone: severity === 'bad' ? 'bad' : 'warn',
    since: problem.since ?? pod.deletionDeadline ?? pod.ungatedAt ?? pod.createdAt ?? null,
    sentence: sentenceOf(cause),
    remedy: remedy[0].text,
    ...(key !== undefined && { confirmationKey: key }),
    isPodProblem: true,
    origin: {
      kind,
      attempt: lock?.record?.holders.find((entry) => podOfEntry(entry)?.uid === pod.uid)?.id,
    },
    affected: affected.join(' '),
    ...(action && { action }),
  };
}

/** The other problems need a change of a template, a node or a controller, which no button can make. */
function actionOf({ lock, problem }: LocatedProblem): Action | undefined {
  const { kind, pod, remedy, isFixedByDeletion } = problem;
  if (kind === 'lock-lost' || kind === 'orphaned') {
    const lockingPod = { uid: pod.uid, lockNamespace: lock?.namespace ?? pod.namespace };
    return deletePod(pod.namespace, pod.name, { lockingPod });
  }
  if (!lock) return undefined;
  if (kind === 'paused' || kind === 'holder-copied') return remedyAction(remedy, lock);
  return isFixedByDeletion ? deleteLockingPod(pod, lock) : undefined;
}

function waitingCount({ namespace, name }: PodLockState, snapshot: Snapshot): number {
  const facts = snapshot.lockNamed(namespace, name);
  return facts ? facts.queue.length + snapshot.podLocks.beyondQueue(facts).length : 0;
}
