import {
  WaitGraph,
  type ContendedLock,
  type HeldUp,
  type Participant,
} from '../protocol/deadlock.ts';
import type { LockFacts, SessionFacts } from './facts.ts';
import { namesOf, type Snapshot } from './snapshot.ts';

/** The most certain proof first. Each level includes the waits of the levels before it. */
const PROOFS: readonly ['certain' | 'likely' | 'possible', readonly HeldUp['kind'][]][] = [
  ['certain', ['awaited', 'yields']],
  ['likely', ['awaited', 'yields', 'inside']],
  ['possible', ['awaited', 'yields', 'inside', 'process']],
];

/**
 * Processes that wait for each other, the most certain deadlocks first. Deadlocks that share a wait
 * with an earlier one are omitted. See `docs/deadlocks.md`.
 */
export function deadlocksIn(snapshot: Snapshot) {
  const living = snapshot.facts.filter((one) => one.kind === 'lock').map(livingIn(snapshot));
  const sessions = snapshot.facts.filter((one) => one.kind === 'session');
  const waits = [...sessions.flatMap(told(snapshot)), ...processWaits(living)];
  // Graphs of ten thousand locks take long.
  if (waits.length === 0) return [];
  const covered = new Set<string>();
  return PROOFS.flatMap(([proof, kinds]) => {
    const known = waits.filter(({ kind }) => kinds.includes(kind));
    return [...new WaitGraph(living, known).cycles()].flatMap((cycle) => {
      const behind = cycle.map(({ wait }) => wait.behind);
      if (behind.some((attempt) => covered.has(attempt))) return [];
      for (const attempt of behind) covered.add(attempt);
      const members = cycle.map((member) => participantOf(snapshot, member));
      return [{ kind: 'Deadlock', proof, members } as const];
    });
  });
}

/** Omits entries of processes that are dead or seem to be, as others can take over from them. */
function livingIn(snapshot: Snapshot) {
  return (lock: LockFacts): ContendedLock => {
    const lives = (entry: LockFacts['holders'][number]): boolean => {
      const session = snapshot.sessionOf(lock.namespace, entry);
      return session !== undefined && snapshot.isLive(session) && !session.voided.has(entry.id);
    };
    return { ...lock, holders: lock.holders.filter(lives), queue: lock.queue.filter(lives) };
  };
}

function told(snapshot: Snapshot) {
  return (session: SessionFacts): HeldUp[] =>
    snapshot.isLive(session)
      ? session.waits.map((wait) => ({ ...wait, session: session.lease }))
      : [];
}

/** A session that holds one lock and waits for another one. It may do so in separate tasks. */
function processWaits(locks: readonly ContendedLock[]): HeldUp[] {
  const keptBy = new Map<string, string[]>();
  for (const { holders } of locks) {
    for (const { id, sessionUid } of holders) {
      const others = keptBy.get(sessionUid);
      if (others) others.push(id);
      else keptBy.set(sessionUid, [id]);
    }
  }
  return locks.flatMap(({ namespace, lease, queue }) =>
    queue.flatMap(({ id, session, sessionUid }): HeldUp[] => {
      const keeps = keptBy.get(sessionUid);
      if (!keeps) return [];
      return [{ kind: 'process', number: 0, session, namespace, lock: lease, behind: id, keeps }];
    }),
  );
}

function participantOf(snapshot: Snapshot, { wait, holds, waitsFor }: Participant) {
  const { process, pod } = snapshot.sessionNamed(wait.namespace, wait.session) ?? {};
  const entry = waitsFor.queue.find(({ id }) => id === wait.behind);
  return {
    session: wait.session,
    process: process ?? null,
    pod: pod ?? null,
    /** The lock that the previous process waits for. The last process waits for the first one's. */
    holds: namesOf(holds),
    waitsFor: namesOf(waitsFor),
    /** If a task waits for another task of its process, the attempt by which that holds the lock. */
    attempt: wait.behind,
    waitedSeconds: snapshot.age(entry?.since),
  };
}
