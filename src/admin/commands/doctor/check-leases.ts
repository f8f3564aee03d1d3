import { runsClient } from '../../../diagnosis/holder/holder.ts';
import { FORMAT_VERSION, type Entry } from '../../../protocol/entry.ts';
import type { LockProblemKind } from '../../../diagnosis/locks/lock-problem.ts';
import type { Problem } from '../../../diagnosis/problem.ts';
import { diagnoseSession, type SessionProblem } from '../../../diagnosis/sessions.ts';
import { Diagnosis } from '../../../inspect/diagnosis.ts';
import type { LockFacts, SessionFacts } from '../../../inspect/facts.ts';
import type { Snapshot } from '../../../inspect/snapshot.ts';
import { listed } from '../../../cli-runtime/output/text.ts';
import { findingOf, type Finding } from './finding.ts';

type WithProblem<Subject> = Subject & { readonly problem: Problem };

interface NamespaceLeases {
  readonly at: number;
  readonly locks: readonly LockFacts[];
  readonly sessions: readonly SessionFacts[];
  readonly locksWith: (kind: LockProblemKind) => WithProblem<LockFacts>[];
  readonly sessionsWith: (kind: SessionProblem['kind']) => WithProblem<SessionFacts>[];
}

/** Summarizes the Leases of a namespace. Leases with the same problem share a finding, with the remedy of the first. */
export function checkLeases(snapshot: Snapshot): Finding[] {
  const { at } = snapshot;
  const diagnosis = new Diagnosis(snapshot);
  const facts = snapshot.withoutInternalLocks(snapshot.facts);
  const locks = facts.filter((fact) => fact.kind === 'lock');
  const sessions = facts
    .filter((fact) => fact.kind === 'session')
    .filter(({ lockingPod }) => lockingPod === undefined)
    .filter((session) => session.process === undefined || runsClient(snapshot.holderOf(session)));
  const leases: NamespaceLeases = {
    at,
    locks,
    sessions,
    locksWith: byProblem(locks, (lock) => diagnosis.ofLock(lock)),
    sessionsWith: byProblem(sessions, (session) => diagnoseSession(session, at)),
  };
  return [
    silentSessions(leases),
    revokedSessions(leases),
    orphanedLocks(leases),
    unreadableHolders(leases),
    unreadableWaiters(leases),
    newerEntries(leases),
  ].flatMap((found) => found ?? []);
}

function byProblem<Subject>(
  subjects: readonly Subject[],
  diagnose: (subject: Subject) => readonly Problem[],
): (kind: string) => WithProblem<Subject>[] {
  const problems = subjects.map(diagnose);
  return (kind) =>
    subjects.flatMap((subject, index) => {
      const problem = problems[index]?.find((one) => one.kind === kind);
      return problem ? [{ ...subject, problem }] : [];
    });
}

function silentSessions({ at, locks, sessions, sessionsWith }: NamespaceLeases): Finding {
  const total = sessions.filter(({ process }) => process !== undefined).length;
  const silent = sessionsWith('not-renewed');
  const data = { sessions: total, silent: silent.map(({ lease }) => lease) };
  // An overdue session blocks other processes only if it holds a lock.
  const holding = new Set(locks.flatMap(({ holders }) => holders.map(({ session }) => session)));
  const blocking = silent.filter(({ lease }) => holding.has(lease));
  const shown = blocking.length > 0 ? blocking : silent;
  if (!shown[0]) {
    const all =
      total === 1 ? '1 session, renewed on time' : `${total} sessions, all renewed on time`;
    return {
      check: 'sessions',
      level: 'good',
      message: total === 0 ? 'no session in this namespace' : all,
      data,
    };
  }
  const named = shown.map(({ lease }) => lease);
  return {
    ...findingOf('sessions', shown[0].problem, at, data),
    message: `${count(silent, 'session')} overdue, ${blocking.length === 0 ? 'none of which holds a lock' : `of which ${blocking.length} ${blocking.length === 1 ? 'holds' : 'hold'} locks`}: ${listed(named, 5)}. Their processes have died, or cannot renew`,
  };
}

function revokedSessions({ at, sessionsWith }: NamespaceLeases): Finding | undefined {
  const revoked = sessionsWith('not-deleted');
  if (!revoked[0]) return undefined;
  const named = revoked.map(({ lease }) => lease);
  return {
    ...findingOf('blank-sessions', revoked[0].problem, at, { blank: named }),
    message: `${count(revoked, 'revoked session')} left behind, which does no harm: ${listed(named, 5)}`,
  };
}

function orphanedLocks({ at, locks, locksWith }: NamespaceLeases): Finding {
  const orphaned = locksWith('session-missing');
  if (!orphaned[0]) {
    const message =
      locks.length === 0
        ? 'no lock in this namespace is held'
        : `${count(locks, 'lock')} held or waited for`;
    return { check: 'locks', level: 'good', message, data: { locks: locks.length } };
  }
  const named = orphaned.map(({ name }) => name);
  return {
    ...findingOf('locks', orphaned[0].problem, at, { locks: locks.length, orphaned: named }),
    message: `${count(orphaned, 'lock')} held by a process whose session (heartbeat Lease) is missing: ${listed(named, 5)}. A waiter frees such a lock after a ttl; without a waiter it stays taken`,
  };
}

function unreadableHolders({ at, locksWith }: NamespaceLeases): Finding[] {
  return locksWith('holder-unreadable').map(({ problem, name, unreadableHolders: attempts }) =>
    findingOf('unreadable', problem, at, { lock: name, attempts }),
  );
}

function unreadableWaiters({ at, locksWith }: NamespaceLeases): Finding | undefined {
  const ignored = locksWith('waiter-unreadable');
  if (!ignored[0]) return undefined;
  const named = ignored.map(({ name }) => name);
  return {
    ...findingOf('unreadable', ignored[0].problem, at, { locks: named }),
    message: `some queue entries of these locks cannot be read, and are ignored: ${listed(named, 5)}`,
  };
}

function newerEntries({ locks }: NamespaceLeases): Finding | undefined {
  const isNewer = ({ version }: Entry): boolean => version > FORMAT_VERSION;
  const named = locks
    .filter(({ holders, queue }) => holders.some(isNewer) || queue.some(isNewer))
    .map(({ name }) => name);
  if (named.length === 0) return undefined;
  return {
    check: 'newer-entries',
    level: 'info',
    message: `a newer version of leasehold wrote holder or waiter annotations on these locks: ${listed(named, 5)}. This version respects those annotations and never changes them`,
    remedy: 'upgrade this CLI to that version',
    data: { locks: named },
  };
}

function count(all: readonly unknown[], what: string): string {
  return all.length === 1 ? `1 ${what} is` : `${all.length} ${what}s are`;
}
