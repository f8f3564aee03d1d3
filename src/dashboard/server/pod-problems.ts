import type { PodLockProblem } from '../../protocol/pod-lock/problems.ts';
import type { PodLockState } from '../../protocol/pod-lock/states.ts';
import type { Snapshot } from '../../inspect/snapshot.ts';
import { podText } from '../../protocol/pod-lock/pod-text.ts';
import { listed } from '../../cli-runtime/output/text.ts';
import { keyOf, sentenceOf, type Problem, type Subject, type Tone } from '../shared/messages.ts';
import { deleteLockingPod } from './actions.ts';

interface ProblemKind {
  readonly state: string;
  readonly tone: Tone;
  /** Whether deleting the Pod passes the lock on. */
  readonly offersDelete?: true;
}

const PROBLEM_KINDS: Readonly<Record<PodLockProblem['kind'], ProblemKind>> = {
  'invalid-request': { state: 'invalid', tone: 'bad' },
  'not-gated': { state: 'not gated', tone: 'bad' },
  'rollout-deadlock': { state: 'rollout stuck', tone: 'bad' },
  'holder-unschedulable': { state: 'unscheduled', tone: 'warn', offersDelete: true },
  'holder-not-ready': { state: 'not ready', tone: 'warn', offersDelete: true },
  'holder-node-lost': { state: 'node lost', tone: 'bad' },
  'holder-missing': { state: 'Pod missing', tone: 'warn' },
  'permits-disagree': { state: 'disagreement', tone: 'warn' },
  'waits-for-itself': { state: 'deadlock', tone: 'bad' },
  'not-processed': { state: 'not processed', tone: 'bad' },
};

interface Found {
  readonly lock: PodLockState | undefined;
  readonly problem: PodLockProblem;
}

/** Finds the problems of Pod locks. Pods with the same problem, such as the replicas of a Deployment, share one entry. */
export function podProblems(snapshot: Snapshot): Problem[] {
  return [...Map.groupBy(snapshot.podLocks.problems(), idOf)].flatMap(([id, [first, ...rest]]) =>
    first ? [problemOf(id, first, rest, snapshot)] : [],
  );
}

function idOf(found: Found): string {
  const { kind, pod } = found.problem;
  if (found.lock) return `${kind}/${keyOf(subjectOf(found))}`;
  return `${kind}/${pod.namespace}/${pod.request?.name.lease ?? pod.invalid ?? ''}`;
}

/** A Pod with an invalid request or without a gate takes part in no lock, so the Pod itself is the subject. */
function subjectOf({ lock, problem: { pod } }: Found): Subject {
  return lock
    ? { kind: 'lock', namespace: lock.namespace, name: lock.name, lease: lock.lease }
    : { kind: 'pod', namespace: pod.namespace, name: pod.name, lease: pod.name };
}

function problemOf(id: string, found: Found, rest: readonly Found[], snapshot: Snapshot): Problem {
  const { lock, problem } = found;
  const { kind, pod, message, remedy } = problem;
  const { state, tone, offersDelete } = PROBLEM_KINDS[kind];
  const subject = subjectOf(found);
  const others = rest.map((one) => podText(one.problem.pod, subject.namespace));
  const waiting = lock ? waitingCount(lock, snapshot) : 0;
  const affected = [
    ...(others.length > 0 ? [`The same applies to ${listed(others, 2)}.`] : []),
    ...(waiting > 0 ? [`${String(waiting)} waiting.`] : []),
  ];
  const canDelete = lock && offersDelete && pod.deletionDeadline === undefined;
  return {
    ...subject,
    id,
    state,
    tone,
    since: pod.deletionDeadline ?? pod.ungatedAt ?? pod.createdAt ?? null,
    sentence: sentenceOf(message),
    remedy,
    isPodProblem: true,
    affected: affected.join(' '),
    ...(canDelete && { action: deleteLockingPod(pod, lock) }),
  };
}

function waitingCount({ namespace, name }: PodLockState, snapshot: Snapshot): number {
  const facts = snapshot.lockNamed(namespace, name);
  return facts ? facts.queue.length + snapshot.podLocks.beyondQueue(facts).length : 0;
}
