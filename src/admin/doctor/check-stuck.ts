import type { LockProblem, LockProblemKind } from '../../diagnosis/locks/lock-problem.ts';
import { needsAttention } from '../../diagnosis/problem.ts';
import { Diagnosis } from '../../inspect/diagnosis.ts';
import type { Facts } from '../../inspect/facts.ts';
import type { Snapshot } from '../../inspect/snapshot.ts';
import { findingOf, type Finding } from './finding.ts';

/** `checkLeases` reports these problems under other checks. */
const OF_OTHER_CHECKS: readonly LockProblemKind[] = ['holder-unreadable', 'waiter-unreadable'];

/**
 * Reports the locks, elections and jobs that make no progress.
 *
 * @param isBlocked - whether another check has already found a blocked lock
 * @param restarted - sessions whose container has restarted, which proves that their process has exited
 */
export function checkStuck(
  snapshot: Snapshot,
  isBlocked = false,
  restarted?: ReadonlySet<string>,
): Finding[] {
  const diagnosis = new Diagnosis(snapshot, restarted);
  const all = snapshot.withoutInternalLocks(snapshot.facts);
  const findings = all.flatMap((facts) => findingsOf(facts, diagnosis));
  if (findings.length > 0 || isBlocked) return findings;
  const watched = all.some(({ kind }) => kind === 'lock' || kind === 'schedule');
  return watched ? [{ check: 'stuck', level: 'good', message: 'no lock and no job is stuck' }] : [];
}

function findingsOf(facts: Facts, diagnosis: Diagnosis): Finding[] {
  const { snapshot } = diagnosis;
  if (facts.kind === 'lock') {
    const isStuck = ({ kind }: LockProblem): boolean =>
      !OF_OTHER_CHECKS.includes(kind) && (kind !== 'session-missing' || facts.queue.length > 0);
    const problem = diagnosis.ofLock(facts).filter(needsAttention).find(isStuck);
    if (!problem) return [];
    const { kind, entry, since } = problem;
    const data = {
      lock: facts.name,
      ...(kind.startsWith('session-') && { session: entry?.session }),
      ...(since !== undefined && { seconds: snapshot.age(since) }),
    };
    return [findingOf('stuck', problem, snapshot.at, data)];
  }
  if (facts.kind !== 'election' && facts.kind !== 'schedule') return [];
  return diagnosis
    .of(facts)
    .filter(needsAttention)
    .map((problem) => {
      const seconds = snapshot.age(facts.kind === 'election' ? facts.renewedAt : problem.since);
      return findingOf('stuck', problem, snapshot.at, { [facts.kind]: facts.name, seconds });
    });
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
