import { FORMAT_VERSION, type Entry } from '../../protocol/entry.ts';
import { podOfEntry } from '../../protocol/pod-lock/entry.ts';
import type { LockFacts, SessionFacts } from '../../inspect/facts.ts';
import { sessionOfAttempt } from '../../inspect/find.ts';
import type { Snapshot } from '../../inspect/snapshot.ts';
import { cmd } from '../../cli-runtime/output/command-line.ts';
import { listed } from '../../cli-runtime/output/text.ts';
import type { Finding } from './finding.ts';

interface NamespaceLeases {
  readonly namespace: string;
  readonly locks: readonly LockFacts[];
  readonly sessions: readonly SessionFacts[];
  readonly snapshot: Snapshot;
}

/** Looks for problems in the Leases of a namespace. */
export function checkLeases(namespace: string, snapshot: Snapshot): Finding[] {
  const facts = snapshot.withoutInternalLocks(snapshot.facts);
  const locks = facts.filter((fact) => fact.kind === 'lock');
  // Nobody renews the session of a Pod lock, and the operator deletes it.
  const sessions = facts
    .filter((fact) => fact.kind === 'session')
    .filter(({ lockingPod }) => lockingPod === undefined);
  const leases: NamespaceLeases = { namespace, locks, sessions, snapshot };
  return [
    silentSessions(leases),
    revokedSessions(leases),
    orphanedLocks(leases),
    unreadableEntries(leases),
    newerEntries(leases),
  ].flatMap((found) => found ?? []);
}

function silentSessions({ namespace, locks, sessions, snapshot }: NamespaceLeases): Finding {
  const processes = sessions.filter(({ process }) => process !== undefined);
  const silent = processes.filter((session) => isSilent(session, snapshot, 1));
  const holding = new Set(locks.flatMap(({ holders }) => holders.map(({ session }) => session)));
  const live = processes.length;
  const base = {
    check: 'sessions',
    data: { sessions: live, silent: silent.map(({ lease }) => lease) },
  };
  if (silent.length === 0) {
    const all =
      live === 1 ? '1 session, which renews' : `${String(live)} sessions, and each renews`;
    return { ...base, level: 'good', message: live === 0 ? 'no session in this namespace' : all };
  }
  // An overdue session blocks other processes only if it holds a lock.
  const blocking = silent.filter(({ lease }) => holding.has(lease));
  const named = (blocking.length > 0 ? blocking : silent).map(({ lease }) => lease);
  return {
    ...base,
    level: 'warning',
    message: `${count(silent, 'session')} overdue, ${blocking.length === 0 ? 'none of which holds a lock' : `of which ${String(blocking.length)} hold locks`}: ${listed(named, 5)}. Their processes have died, or cannot renew`,
    remedy: cmd`leasehold revoke ${named[0] ?? ''} -n ${namespace}`,
  };
}

/**
 * Whether the session's last renewal is older than `ttls` times its TTL. If the session was never renewed, its creation
 * time is used. Compares whole seconds, like `leasehold ls`.
 */
function isSilent(
  { renewedAt, startedAt, ttlSeconds }: SessionFacts,
  snapshot: Snapshot,
  ttls: number,
): boolean {
  return snapshot.age(renewedAt ?? startedAt ?? 0) > ttls * ttlSeconds;
}

/** Finds revoked sessions that should have been deleted by now. A revoked session is normally deleted after a TTL. */
function revokedSessions({ namespace, sessions, snapshot }: NamespaceLeases): Finding | undefined {
  const blank = sessions.filter(
    (session) => session.process === undefined && isSilent(session, snapshot, 2),
  );
  if (blank.length === 0) return undefined;
  const named = blank.map(({ lease }) => lease);
  return {
    check: 'blank-sessions',
    level: 'info',
    message: `${count(blank, 'revoked session')} left behind, which does no harm: ${listed(named, 5)}`,
    remedy: `to delete it: ${cmd`leasehold revoke ${named[0] ?? ''} -n ${namespace}`}`,
    data: { blank: named },
  };
}

function orphanedLocks({ namespace, locks, snapshot }: NamespaceLeases): Finding | undefined {
  const orphaned = locks.filter((lock) =>
    lock.holders.some(
      (entry) =>
        entry.version <= FORMAT_VERSION &&
        !snapshot.sessionOf(lock.namespace, entry) &&
        !podOfEntry(entry),
    ),
  );
  if (orphaned.length === 0) {
    const total = locks.length;
    const text =
      total === 0
        ? 'no lock in this namespace is held'
        : `${count(locks, 'lock')} held or waited for`;
    return { check: 'locks', level: 'good', message: text, data: { locks: total } };
  }
  const named = orphaned.map(({ name }) => name);
  return {
    check: 'locks',
    level: 'warning',
    message: `${count(orphaned, 'lock')} of holders whose session is missing: ${listed(named, 5)}. A waiter frees such a lock after a ttl; without a waiter it stays taken`,
    remedy: `nothing if nobody needs it; to free it at once, when its process is gone: ${cmd`leasehold release ${named[0] ?? ''} --force -n ${namespace}`}`,
    data: { locks: locks.length, orphaned: named },
  };
}

function unreadableEntries({ namespace, locks, sessions, snapshot }: NamespaceLeases): Finding[] {
  const blocked = locks.filter(({ unreadableHolders }) => unreadableHolders.length > 0);
  const ignored = locks.filter(({ unreadableQueue }) => unreadableQueue.length > 0);
  const findings = blocked.map(({ name, unreadableHolders }): Finding => {
    const [first = ''] = unreadableHolders;
    const holder = sessionOfAttempt(first, sessions);
    const { process, pod, lease } = holder ?? {};
    const isAlive = holder !== undefined && process !== undefined && !isSilent(holder, snapshot, 1);
    const who = isAlive ? `. ${pod ?? process} probably holds it, and is alive` : '';
    const end =
      pod === undefined
        ? `end ${process ?? lease ?? ''}`
        : cmd`kubectl delete pod ${pod} -n ${namespace}`;
    return {
      check: 'unreadable',
      level: 'bad',
      message: `lock ${name} is blocked: the annotation of its holder ${unreadableHolders.join(', ')} cannot be read${who}`,
      remedy: `${isAlive ? `${end}; when it has ended` : 'find out who wrote it, and then'}: ${cmd`leasehold release ${name} --force --attempt ${first} -n ${namespace}`}`,
      data: { lock: name, attempts: unreadableHolders },
    };
  });
  if (ignored.length > 0) {
    const named = ignored.map(({ name }) => name);
    findings.push({
      check: 'unreadable',
      level: 'warning',
      message: `entries in the queue of ${listed(named, 5)} cannot be read, and are ignored`,
      remedy: `remove the annotation: ${cmd`kubectl annotate lease ${ignored[0]?.lease ?? ''} -n ${namespace} queue.leasehold.dev/${ignored[0]?.unreadableQueue[0] ?? ''}-`}`,
      data: { locks: named },
    });
  }
  return findings;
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
    message: `a newer version of leasehold wrote entries of ${listed(named, 5)}: this one waits for them and never changes them`,
    remedy: 'use that version here, too',
    data: { locks: named },
  };
}

function count(all: readonly unknown[], what: string): string {
  return all.length === 1 ? `1 ${what} is` : `${String(all.length)} ${what}s are`;
}
