import { isOfDeadHolder } from '../../../diagnosis/locks/lock-problem.ts';
import { needsAttention } from '../../../diagnosis/problem.ts';
import { Diagnosis, type LeaseProblem } from '../../../inspect/diagnosis.ts';
import type { ElectionPods } from '../../../inspect/election-pods.ts';
import type { Facts } from '../../../inspect/facts.ts';
import type { Restarts } from '../../../inspect/restarts.ts';
import type { Snapshot } from '../../../inspect/snapshot.ts';
import { findingOf, type Finding } from './finding.ts';
import { assignProblems, type ProblemCheck } from './problem-checks.ts';

/** `checkStuck` also reports these, always as warnings, because scripts rely on the exit code. */
const WARNING_CHECKS: readonly ProblemCheck[] = [
  'barrier',
  'holder-identity',
  'state',
  'takeover',
  'terraform',
];

/**
 * Reports the locks, elections and jobs that make no progress, and any other problem of a Lease that needs attention.
 *
 * @param isBlocked - whether another check has already found a blocked lock
 */
export function checkStuck(
  snapshot: Snapshot,
  isBlocked = false,
  restarts?: Restarts,
  electionPods?: ElectionPods,
): Finding[] {
  const diagnosis = new Diagnosis(snapshot, restarts, electionPods);
  const all = snapshot.withoutInternalLocks(snapshot.facts);
  const findings = all.flatMap((facts) => findingsOf(facts, diagnosis));
  const isStuck = isBlocked || findings.some(({ check }) => check === 'stuck');
  const isWatched = all.some(({ kind }) => kind === 'lock' || kind === 'schedule');
  if (isStuck || !isWatched) return findings;
  return [{ check: 'stuck', level: 'good', message: 'no lock and no job is stuck' }, ...findings];
}

function findingsOf(facts: Facts, diagnosis: Diagnosis): Finding[] {
  const { snapshot } = diagnosis;
  return assignProblems(facts, diagnosis).flatMap(({ problem, check }) => {
    if (check === 'stuck')
      return findingOf(check, problem, snapshot.at, stuckData(problem, facts, snapshot));
    if (!WARNING_CHECKS.includes(check) || !needsAttention(problem)) return [];
    const data = { name: facts.name, lease: facts.lease };
    return findingOf(check, { ...problem, severity: 'warning' }, snapshot.at, data);
  });
}

function stuckData(
  problem: LeaseProblem,
  facts: Facts,
  snapshot: Snapshot,
): Record<string, unknown> {
  const hasSession = isOfDeadHolder(problem) && 'entry' in problem;
  const since = facts.kind === 'election' ? (facts.renewedAt ?? problem.since) : problem.since;
  return {
    [facts.kind]: facts.name,
    ...(hasSession && { session: problem.entry.session }),
    ...((since !== undefined || facts.kind !== 'lock') && { seconds: snapshot.age(since) }),
  };
}

export function checkDeadlocks(snapshot: Snapshot): Finding[] {
  return new Diagnosis(snapshot).deadlocks.map((problem) => {
    const { proof, members } = problem.cycle;
    const locks = members.map(({ holds }) => holds.name);
    return findingOf('deadlock', problem, snapshot.at, {
      namespace: members[0]?.holds.namespace,
      proof,
      locks,
    });
  });
}
