import type { Diagnosis } from '../../inspect/diagnosis.ts';
import type { LockFacts } from '../../inspect/facts.ts';
import type { Snapshot } from '../../inspect/snapshot.ts';
import type { LockView } from '../../inspect/views.ts';
import { listed } from '../../cli-runtime/output/text.ts';
import { nameInLock, permitsInUse, type Problem, type ProblemOrigin } from '../shared/messages.ts';
import { factsOf } from './page.ts';

const MAX_NAMES = 2;

/**
 * Whether the cause of a problem has ended. A problem also leaves the list if it merely stops needing attention, as when
 * the last waiter gives up or a failed job is paused.
 */
export function hasEnded(problem: Problem, diagnosis: Diagnosis): boolean {
  const { origin, isPodProblem } = problem;
  const { snapshot } = diagnosis;
  const facts = origin && factsOf(snapshot, problem);
  if (!facts) return true;
  if (facts.kind === 'session' && !snapshot.isLive(facts))
    return snapshot.view(facts).holds.length === 0;
  if (facts.kind !== 'lock') return diagnosis.of(facts).length === 0;
  // Some problems of a holding Pod are reported only while others wait.
  if (isPodProblem) return !holds(facts, origin) || facts.queue.length > 0;
  switch (origin.kind) {
    case 'held-long':
    case 'reserved':
      return !holds(facts, origin);
    case 'too-few-permits':
    case 'unexplained':
      return holds(facts, origin);
    default:
      return !diagnosis
        .ofLock(facts)
        .some(
          ({ kind, entry }) =>
            kind === origin.kind || (kind.startsWith('session-') && entry?.id === origin.attempt),
        );
  }
}

/** Describes the state after a problem has ended. */
export function resolvedText(problem: Problem, snapshot: Snapshot): string {
  const { kind, locks } = problem;
  if (locks) return 'The deadlock is resolved.';
  if (kind === 'pod') return 'The problem was fixed, or the Pod has ended.';
  const facts = factsOf(snapshot, problem);
  if (facts?.kind === 'lock') return holdersText(snapshot.view(facts));
  return kind === 'lock' || kind === 'terraform' ? 'The lock is free.' : 'The problem is resolved.';
}

function holdersText({ namespace, holders, permits }: LockView): string {
  if (permits) return `${permitsInUse(permits)}.`;
  const names = [...new Set(holders.map((holder) => nameInLock(holder, namespace)))];
  if (names.length === 0) return 'The lock is free.';
  return `${listed(names, MAX_NAMES)} ${names.length === 1 ? 'holds' : 'hold'} it.`;
}

function holds({ holders }: LockFacts, { attempt }: ProblemOrigin): boolean {
  return holders.some(({ id }) => id === attempt);
}
