import type { LockingPod } from '../../protocol/pod-lock/locking-pod.ts';
import type { Problem, Severity } from '../problem.ts';

/** The operator, the scheduler and the controllers of workloads normally react within this time. */
export const REACTION_MS = 30_000;

interface KindTraits {
  readonly severity: Exclude<Severity, 'info'>;
  /** The reason of the Event. */
  readonly reason: string;
  /** A word or two for lists. */
  readonly label: string;
  /** Pods and Leases are not read together, so a normal handover can look like this problem for a moment. */
  readonly needsConfirmation?: true;
}

const KINDS = {
  'invalid-request': { severity: 'bad', reason: 'InvalidLockRequest', label: 'invalid' },
  orphaned: { severity: 'bad', reason: 'PodWithoutJob', label: 'orphaned' },
  'not-gated': { severity: 'bad', reason: 'RunningWithoutLock', label: 'not gated' },
  'lock-lost': {
    severity: 'bad',
    reason: 'RunningWithoutLock',
    label: 'lock lost',
    needsConfirmation: true,
  },
  'rollout-deadlock': { severity: 'bad', reason: 'RolloutDeadlock', label: 'rollout stuck' },
  'holder-unschedulable': {
    severity: 'warning',
    reason: 'HolderUnschedulable',
    label: 'unscheduled',
  },
  'holder-not-ready': { severity: 'warning', reason: 'HolderNotReady', label: 'not ready' },
  'holder-not-working': { severity: 'warning', reason: 'HolderNotWorking', label: 'not working' },
  'holder-ending': { severity: 'warning', reason: 'HolderEnding', label: 'ending' },
  'holder-not-stopping': { severity: 'bad', reason: 'HolderNotStopping', label: 'not stopping' },
  'holder-node-lost': { severity: 'bad', reason: 'HolderNodeLost', label: 'node lost' },
  'holder-missing': {
    severity: 'warning',
    reason: 'HolderMissing',
    label: 'Pod missing',
    needsConfirmation: true,
  },
  'holder-copied': { severity: 'bad', reason: 'HolderCopied', label: 'copied' },
  'job-idle': {
    severity: 'warning',
    reason: 'JobWithoutPod',
    label: 'Job idle',
    needsConfirmation: true,
  },
  'permits-disagree': { severity: 'warning', reason: 'PermitsDisagree', label: 'disagreement' },
  'waits-for-itself': { severity: 'bad', reason: 'WaitsForOwnLock', label: 'deadlock' },
  'other-gate': { severity: 'warning', reason: 'WaitingForOtherGate', label: 'other gate' },
  paused: { severity: 'warning', reason: 'LockPaused', label: 'paused' },
  'not-processed': {
    severity: 'bad',
    reason: 'LockStalled',
    label: 'not processed',
    needsConfirmation: true,
  },
} satisfies Record<string, KindTraits>;

export type PodLockProblemKind = keyof typeof KINDS;

export const POD_LOCK_PROBLEM_KINDS = Object.keys(KINDS) as readonly PodLockProblemKind[];

/** Of a missing Pod, only the identity is known. */
export type ProblemPod = Pick<LockingPod, 'namespace' | 'name' | 'uid'> & Partial<LockingPod>;

/**
 * Why a Pod lock makes no progress, or does not protect a Pod. The first step of the remedy describes all of it. The
 * other steps are its commands.
 */
export interface PodLockProblem extends Omit<Problem<PodLockProblemKind>, 'severity'>, KindTraits {
  readonly pod: ProblemPod;
  /** Whether deleting the Pod is a safe way to pass the lock on. */
  readonly isFixedByDeletion?: boolean;
}

export function podProblem(
  kind: PodLockProblemKind,
  pod: ProblemPod,
  details: Pick<PodLockProblem, 'cause' | 'remedy' | 'since' | 'until' | 'isFixedByDeletion'>,
): PodLockProblem {
  return { kind, pod, ...KINDS[kind], ...details };
}

/** Identifies a problem across two reads. Undefined if one read proves the problem. */
export function confirmationKey({
  kind,
  pod,
  needsConfirmation,
}: PodLockProblem): string | undefined {
  return needsConfirmation && `${kind} ${pod.uid}`;
}
