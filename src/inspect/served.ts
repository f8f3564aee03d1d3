import { FORMAT_VERSION, type Entry } from '../protocol/entry.ts';
import { ROLE_LABEL, microTime } from '../protocol/lease.ts';
import { factsOf, type LockFacts, type SessionFacts } from './facts.ts';
import { Snapshot } from './snapshot.ts';
import type { LockServer } from '../lock-server/client/lock-server.ts';
import type { EntryInfo, LockPage, LockSnapshot } from '../lock-server/server/queries.ts';

/** Identifies a lock server. */
export interface LockServerRef {
  readonly namespace: string;
  readonly server: string;
}

/** Queries one lock. Returns undefined if it has no holders and no waiters. */
export async function findServerLock(
  server: LockServer,
  name: string,
): Promise<LockSnapshot | undefined> {
  return (await server.query({ what: 'lock', name }, name)).lock ?? undefined;
}

/**
 * Lists the locks in these partitions of a lock server. Returns the first `max` locks in name order, the total number
 * of locks, and the partitions that are recovering from a crash.
 */
export async function listServerLocks(
  server: LockServer,
  partitions: readonly number[],
  max: number,
): Promise<{ reported: LockSnapshot[]; total: number; recovering: number[] }> {
  const lists = await Promise.all(partitions.map((partition) => locksIn(server, partition, max)));
  const all = lists.flatMap(({ locks }) => locks).sort((a, b) => (a.lock < b.lock ? -1 : 1));
  return {
    reported: all.slice(0, max),
    total: lists.reduce((sum, { total }) => sum + total, 0),
    recovering: partitions.filter((_, index) => lists[index]?.isRecovering),
  };
}

/** Pages through the locks of a partition in name order. Stops after at least `max` locks, or at the last page. */
async function locksIn(server: LockServer, partition: number, max: number): Promise<LockPage> {
  const locks = new Map<string, LockSnapshot>();
  for (let after = ''; ;) {
    const list = await server.query({ what: 'list', partition, after }, partition);
    for (const lock of list.locks) locks.set(lock.lock, lock);
    if (list.isComplete || locks.size >= max) return { ...list, locks: [...locks.values()] };
    after = list.locks.at(-1)?.lock ?? '';
  }
}

export function entriesOf({ holders, queue }: LockSnapshot): EntryInfo[] {
  return [...holders, ...queue];
}

/**
 * Returns the sessions that ended gracefully between reading the locks and listing the sessions. Such sessions are
 * missing from `sessions`, but must not be shown as dead.
 *
 * The function queries each affected lock again. If a missing session is no longer a holder or waiter, that session
 * ended gracefully.
 */
export async function gracefullyEndedSessions(
  server: LockServer,
  reported: readonly LockSnapshot[],
  sessions: ReadonlyMap<string, SessionFacts>,
): Promise<string[]> {
  const missingIn = (lock: LockSnapshot): string[] =>
    entriesOf(lock).flatMap(({ session }) => (sessions.has(session) ? [] : [session]));
  const suspect = reported.filter((lock) => missingIn(lock).length > 0);
  const again = await Promise.all(suspect.map(({ lock }) => findServerLock(server, lock)));
  const dead = new Set(again.flatMap((lock) => (lock ? missingIn(lock) : [])));
  return suspect.flatMap(missingIn).filter((session) => !dead.has(session));
}

/** Builds a snapshot of these locks and the sessions of their namespace. */
export function serverLockSnapshot(
  reported: readonly LockSnapshot[],
  serverRef: LockServerRef,
  sessions: ReadonlyMap<string, SessionFacts>,
  at: number,
): { snapshot: Snapshot; locks: readonly LockFacts[] } {
  const locks = reported.map((lock) => serverLockFacts(lock, serverRef, sessions));
  return { snapshot: new Snapshot([...sessions.values(), ...locks], at), locks };
}

/**
 * Converts a lock from a lock server to `LockFacts`, the type for locks in Leases. Both kinds of lock can then be
 * displayed in the same way.
 */
export function serverLockFacts(
  reported: LockSnapshot,
  { namespace, server }: LockServerRef,
  sessions: ReadonlyMap<string, SessionFacts>,
): LockFacts {
  const { lock: name, holders, queue, holding, waiting, weight } = reported;
  const entryOf = (entry: EntryInfo): Entry => {
    const { session, mode, data, since } = entry;
    return {
      id: attemptOf(entry),
      version: FORMAT_VERSION,
      session,
      sessionUid: sessions.get(session)?.uid ?? '',
      ttl: 1,
      mode,
      weight: entry.weight,
      of: mode === 'permit' ? entry.of : undefined,
      lockDelay: 0,
      seen: undefined,
      fence: entry.fence === null ? undefined : BigInt(entry.fence),
      since,
      text: data === null ? '' : `data=${data}`,
    };
  };
  const asked = holders.filter((entry) => entry.asked !== null);
  return {
    kind: 'lock',
    namespace,
    name,
    lease: '',
    uid: '',
    holders: holders.map(entryOf),
    queue: queue.map(entryOf),
    unreadableHolders: [],
    unreadableQueue: [],
    resized: undefined,
    releaseRequests: new Map(asked.map((entry) => [attemptOf(entry), entry.asked ?? ''])),
    grantedAt: undefined,
    served: { server, holding, waiting, weight },
  };
}

/** Formats the attempt id of a holder or waiter on a lock server. The client's events and logs use the same format. */
export function attemptOf({ session, id }: Pick<EntryInfo, 'session' | 'id'>): string {
  return `${session.slice(session.lastIndexOf('-') + 1)}.${id}`;
}

/**
 * Splits an attempt id into a session and a number. A lock server identifies each holder or waiter by this pair. The
 * inverse of {@link attemptOf}.
 */
export function keyOf({
  session,
  id,
}: Pick<Entry, 'session' | 'id'>): Pick<EntryInfo, 'session' | 'id'> {
  return { session, id: Number(id.slice(id.lastIndexOf('.') + 1)) };
}

/**
 * Builds a placeholder for a session whose Lease could not be read. The placeholder is shown as live, because the lock
 * server still lists the session.
 */
export function placeholderSession(name: string, namespace: string, at: number): SessionFacts {
  const holderIdentity = name.slice(0, name.lastIndexOf('-'));
  return factsOf({
    metadata: { name, namespace, uid: '-', labels: { [ROLE_LABEL]: 'session' } },
    spec: { holderIdentity, leaseDurationSeconds: Infinity, renewTime: microTime(at) },
  }) as SessionFacts;
}

/** For JSON output: sets `lease` to null for a lock on a lock server, which has no Lease. */
export function withoutLease<One extends { readonly lease: string }>(
  one: One,
): Omit<One, 'lease'> & { readonly lease: string | null } {
  return { ...one, lease: one.lease || null };
}
