import { FORMAT_VERSION, type Entry } from '../protocol/entry.ts';
import { ROLE_LABEL, microTime } from '../protocol/lease.ts';
import { factsOf, type LockFacts, type SessionFacts } from './facts.ts';
import { Snapshot } from './snapshot.ts';
import type { LockServer } from '../lock-server/client/lock-server.ts';
import type { ToldEntry, ToldList, ToldLock } from '../lock-server/server/questions.ts';

/** Where a lock of a lock server is. */
export interface Place {
  readonly namespace: string;
  readonly server: string;
}

/** Undefined if nobody holds the lock or waits for it. */
export async function findServed(server: LockServer, name: string): Promise<ToldLock | undefined> {
  return (await server.query({ what: 'lock', name }, name)).lock ?? undefined;
}

/** The first locks of these partitions by name, how many there are in all, and the partitions that recover. */
export async function listServed(
  server: LockServer,
  partitions: readonly number[],
  most: number,
): Promise<{ told: ToldLock[]; total: number; recovering: number[] }> {
  const lists = await Promise.all(partitions.map((partition) => locksIn(server, partition, most)));
  const all = lists.flatMap(({ locks }) => locks).sort((a, b) => (a.lock < b.lock ? -1 : 1));
  return {
    told: all.slice(0, most),
    total: lists.reduce((sum, { total }) => sum + total, 0),
    recovering: partitions.filter((_, index) => lists[index]?.isRecovering),
  };
}

/** The first locks of a partition by name, at least `most` if there are so many. */
async function locksIn(server: LockServer, partition: number, most: number): Promise<ToldList> {
  const locks = new Map<string, ToldLock>();
  for (let after = ''; ;) {
    const list = await server.query({ what: 'list', partition, after }, partition);
    for (const lock of list.locks) locks.set(lock.lock, lock);
    if (list.isComplete || locks.size >= most) return { ...list, locks: [...locks.values()] };
    after = list.locks.at(-1)?.lock ?? '';
  }
}

export function entriesOf({ holders, queue }: ToldLock): ToldEntry[] {
  return [...holders, ...queue];
}

/**
 * Of the sessions that these locks name and a later list lacks, those that have left the locks meanwhile: they ended in order,
 * and must not be shown as dead. Queries the server once for each lock with a missing session.
 */
export async function endedMeanwhile(
  server: LockServer,
  told: readonly ToldLock[],
  sessions: ReadonlyMap<string, SessionFacts>,
): Promise<string[]> {
  const missingIn = (lock: ToldLock): string[] =>
    entriesOf(lock).flatMap(({ session }) => (sessions.has(session) ? [] : [session]));
  const suspect = told.filter((lock) => missingIn(lock).length > 0);
  const again = await Promise.all(suspect.map(({ lock }) => findServed(server, lock)));
  const dead = new Set(again.flatMap((lock) => (lock ? missingIn(lock) : [])));
  return suspect.flatMap(missingIn).filter((session) => !dead.has(session));
}

/** These locks, together with the sessions of their namespace. */
export function snapshotOfServed(
  told: readonly ToldLock[],
  place: Place,
  sessions: ReadonlyMap<string, SessionFacts>,
  at: number,
): { snapshot: Snapshot; locks: readonly LockFacts[] } {
  const locks = told.map((lock) => factsOfServed(lock, place, sessions));
  return { snapshot: new Snapshot([...sessions.values(), ...locks], at), locks };
}

/** What a lock server tells of a lock, in the form that locks in Leases have, so that people see both alike. */
export function factsOfServed(
  told: ToldLock,
  { namespace, server }: Place,
  sessions: ReadonlyMap<string, SessionFacts>,
): LockFacts {
  const { lock: name, holders, queue, holding, waiting, weight } = told;
  const entryOf = (entry: ToldEntry): Entry => {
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

/** The id of an attempt, as events and logs of its process have it. */
export function attemptOf({ session, id }: Pick<ToldEntry, 'session' | 'id'>): string {
  return `${session.slice(session.lastIndexOf('-') + 1)}.${String(id)}`;
}

/** What a lock server knows an entry by. The inverse of {@link attemptOf}. */
export function keyOf({
  session,
  id,
}: Pick<Entry, 'session' | 'id'>): Pick<ToldEntry, 'session' | 'id'> {
  return { session, id: Number(id.slice(id.lastIndexOf('.') + 1)) };
}

/** Stands for a session that may not be read: its server knows that it lives, and nothing else. */
export function unreadSession(name: string, namespace: string, at: number): SessionFacts {
  const holderIdentity = name.slice(0, name.lastIndexOf('-'));
  return factsOf({
    metadata: { name, namespace, uid: '-', labels: { [ROLE_LABEL]: 'session' } },
    spec: { holderIdentity, leaseDurationSeconds: Infinity, renewTime: microTime(at) },
  }) as SessionFacts;
}

/** For programs: a lock of a lock server has no Lease. */
export function withoutLease<One extends { readonly lease: string }>(
  one: One,
): Omit<One, 'lease'> & { readonly lease: string | null } {
  return { ...one, lease: one.lease || null };
}
