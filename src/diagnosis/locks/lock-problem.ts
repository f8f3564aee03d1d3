import { QUEUE_PREFIX } from '../../protocol/record.ts';
import type { HolderState } from '../holder/state.ts';
import type { Command, Problem, RemedyStep } from '../problem.ts';
import type { ObservedEntry, ObservedLock } from './observed-lock.ts';

export type LockProblemKind =
  | `session-${Exclude<HolderState, 'live'>}`
  | 'holder-unreadable'
  | 'holder-newer'
  | 'holder-edited'
  | 'waiter-unreadable'
  | 'waiter-ended'
  | 'lock-paused'
  | 'lock-terminating'
  | 'too-few-permits'
  | 'lower-limit'
  | 'held-long'
  | 'reserved'
  | 'left-behind'
  | 'unexplained';

export interface LockProblem extends Problem<LockProblemKind> {
  /** The holder or waiter to which the remedy applies. */
  readonly entry?: ObservedEntry;
}

/** Whether the problem is that a holder has stopped renewing its session, or no longer has one. */
export function isOfDeadHolder({ kind }: Pick<Problem, 'kind'>): boolean {
  return kind.startsWith('session-');
}

export function releaseCommand(lock: ObservedLock, ...flags: readonly string[]): Command {
  const { name, lease, server, namespace } = lock;
  const target = server === undefined ? [lease] : [name, '--server', server];
  return ['leasehold', 'release', ...target, ...flags, '-n', namespace];
}

/** Names the attempt, so that the command cannot take the lock from the next holder if it is run late. */
export function removeHolder(text: string, lock: ObservedLock, attempt: string): RemedyStep {
  return { text, command: releaseCommand(lock, '--force', '--attempt', attempt) };
}

export function removeWaiter(
  text: string,
  { lease, namespace }: ObservedLock,
  attempt: string,
): RemedyStep {
  const removal = `${QUEUE_PREFIX}${attempt}-`;
  return { text, command: ['kubectl', 'annotate', 'lease', lease, '-n', namespace, removal] };
}
