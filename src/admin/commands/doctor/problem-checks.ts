/** Assigns each problem of a Lease to the check that reports it, so that `doctor` shows it once. */
import { needsAttention } from '../../../diagnosis/problem.ts';
import type { Diagnosis, LeaseProblem } from '../../../inspect/diagnosis.ts';
import type { Facts } from '../../../inspect/facts.ts';

const CHECK_OF = {
  'session-silent': 'stuck',
  'session-overdue': 'stuck',
  'session-restarted': 'stuck',
  'session-revoked': 'stuck',
  'session-abandoned': 'stuck',
  'holder-newer': 'stuck',
  'waiter-ended': 'stuck',
  'lock-paused': 'stuck',
  'lock-terminating': 'stuck',
  'too-few-permits': 'stuck',
  'lower-limit': 'stuck',
  'held-long': 'stuck',
  'left-behind': 'stuck',
  unexplained: 'stuck',
  'no-leader': 'stuck',
  late: 'stuck',
  paused: 'stuck',
  failing: 'stuck',
  ahead: 'stuck',
  'job-unreadable': 'stuck',
  deadlock: 'deadlock',
  'session-missing': 'locks',
  'holder-unreadable': 'unreadable',
  'waiter-unreadable': 'unreadable',
  'not-renewed': 'sessions',
  'not-deleted': 'blank-sessions',
  reserved: 'reservations',
  'no-server': 'lock-server',
  'partitions-unserved': 'lock-server',
  'single-server': 'lock-server',
  'barrier-broken': 'barrier',
  'holder-edited': 'holder-identity',
  'label-lost': 'state',
  'state-unreadable': 'state',
  'taken-over': 'takeover',
  'state-locked': 'terraform',
} as const satisfies Record<LeaseProblem['kind'], string>;

export type ProblemCheck = (typeof CHECK_OF)[LeaseProblem['kind']];

/** A problem of these checks also makes a lock stuck if somebody waits for it. */
const BLOCKING: readonly ProblemCheck[] = ['locks', 'reservations'];

interface AssignedProblem {
  readonly problem: LeaseProblem;
  readonly check: ProblemCheck;
}

/** Omits the problems that would make a lock stuck after its first one, because they mostly follow from it. */
export function assignProblems(facts: Facts, diagnosis: Diagnosis): AssignedProblem[] {
  const problems = diagnosis.of(facts);
  const isAwaited = facts.kind === 'lock' && facts.queue.length > 0;
  const isStuckBy = (problem: LeaseProblem): boolean => {
    const check = CHECK_OF[problem.kind];
    return (
      needsAttention(problem) && (check === 'stuck' || (isAwaited && BLOCKING.includes(check)))
    );
  };
  const stuckBy = problems.filter(isStuckBy).slice(0, facts.kind === 'lock' ? 1 : undefined);
  return problems.flatMap((problem): AssignedProblem[] => {
    if (stuckBy.includes(problem)) return [{ problem, check: 'stuck' }];
    const check = CHECK_OF[problem.kind];
    return check === 'stuck' ? [] : [{ problem, check }];
  });
}
