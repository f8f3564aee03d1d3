import type { Diagnosis } from '../../inspect/diagnosis.ts';
import type { LockFacts } from '../../inspect/facts.ts';
import type { Problem, ProblemOrigin } from '../shared/messages.ts';
import { factsOf } from './page.ts';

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

function holds({ holders }: LockFacts, { attempt }: ProblemOrigin): boolean {
  return holders.some(({ id }) => id === attempt);
}
