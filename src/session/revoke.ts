import type { Entry } from '../protocol/entry.ts';
import { microTime, type Lease } from '../protocol/lease.ts';
import { lockDelayOf } from '../protocol/lock-delay.ts';
import { parseRecord, type LockRecord, recordIn } from '../protocol/record.ts';
import { asRevoked, heartbeat } from '../protocol/session-lease.ts';
import { settle } from '../protocol/settle.ts';
import { REVOKER } from '../kube/lease/lease-api.ts';
import { writeRecord } from '../kube/lease/write-record.ts';
import { compareAndSwap, type CasContext } from '../kube/lease/compare-and-swap.ts';
import {
  isAbandoned,
  isKnownDead,
  sessionState,
  type PresentSession,
} from './liveness/session-state.ts';

export type ListLeases = () => Promise<readonly Lease[]>;

/** A lock that a session holds or waits for. */
export interface SessionLock {
  readonly record: LockRecord;
  readonly holds: readonly Entry[];
  readonly waits: readonly Entry[];
}

export type RevokeResult =
  | { readonly kind: 'revoked'; readonly lease: Lease }
  | { readonly kind: 'already'; readonly lease: Lease }
  /** The session looked dead but was renewed again, so nothing was changed. */
  | { readonly kind: 'revived' }
  /** The session does not exist any more, so nothing was changed. */
  | { readonly kind: 'gone' };

/**
 * The result for a Lease that no longer has the session label. Such a Lease may belong to another program, so it is not
 * changed.
 */
interface Foreign {
  readonly kind: 'foreign';
}

/** The result of removing a revoked session from one lock. */
export interface SettledLock {
  readonly lease: Lease;
  /** True if the session was a holder of the lock, and false if it was only a waiter. */
  readonly held: boolean;
  /**
   * The lock's holders after the removal. The lock was granted to them by this call, or by a waiter that was faster.
   */
  readonly holders: readonly Entry[];
  /** Whether the Lease was deleted because it had no holders or waiters left. */
  readonly deleted: boolean;
  /**
   * The error, if the session could not be removed from the lock. In that case, a waiter will remove the session later.
   */
  readonly error: unknown;
}

/** Finds the locks that the session holds or waits for. Sends one paginated LIST. */
export async function locksOf(
  list: ListLeases,
  session: { name: string; uid: string },
): Promise<SessionLock[]> {
  const { locks } = await listLocks(list, undefined);
  return locks
    .map((record) => sessionLockOf(record, session))
    .filter(({ holds, waits }) => holds.length + waits.length > 0);
}

/**
 * Revokes a session permanently, by clearing its `holderIdentity` with a compare-and-swap.
 *
 * @param session - the session as it was shown to the user
 * @param alive - whether the user was warned that the session is alive. If false, a session that was renewed in the
 *   meantime is not revoked.
 * @throws LeaseholdError if the write fails, or its result is unknown
 */
export async function revoke(
  casContext: CasContext,
  session: PresentSession,
  alive: boolean,
): Promise<RevokeResult> {
  const { uid = '' } = session.lease.metadata;
  const shown = heartbeat(session.lease, uid);
  const mayRevoke = (lease: Lease): boolean => alive || heartbeat(lease, uid) === shown;
  const revoked = await revokeIf(casContext, session.lease, mayRevoke);
  return revoked.kind === 'foreign' ? { kind: 'gone' } : revoked;
}

/**
 * Revokes a session if `mayRevoke` returns true. `mayRevoke` is called with the current Lease before each write.
 *
 * @throws LeaseholdError if the write fails, or its result is unknown
 */
export function revokeIf(
  casContext: CasContext,
  read: Lease,
  mayRevoke: (lease: Lease) => boolean,
): Promise<RevokeResult | Foreign> {
  const { api, clock } = casContext;
  const { name, uid = '' } = read.metadata;
  return compareAndSwap<RevokeResult | Foreign>(
    casContext,
    name,
    { lease: read },
    (lease, inDoubt) => {
      const state = lease ? sessionState(lease, undefined, uid).state : 'missing';
      if (!lease || state === 'missing') return { result: { kind: 'gone' } };
      if (state === 'foreign') return { result: { kind: 'foreign' } };
      // The session is already revoked. A revocation is permanent, so the goal is reached even if another client wrote
      // it.
      if (state === 'blank') return { result: { kind: inDoubt ? 'revoked' : 'already', lease } };
      if (!mayRevoke(lease)) return { result: { kind: 'revived' } };
      const next = asRevoked(lease, microTime(clock.wall()));
      return {
        write: () => api.replace(next, { fieldManager: REVOKER.repair }),
        done: (response) => ({ kind: 'revoked', lease: response as Lease }),
      };
    },
  );
}

/**
 * Removes a revoked session from all its locks, and grants those locks to the next waiters. Uses the same `settle()`
 * function as clients. Sends one LIST, and one write for each lock.
 *
 * The LIST is sent after the revocation, so the response includes every lock that the session acquired. A lock with a
 * lock-delay is not handed over here. The waiters take such a lock after the delay.
 */
export async function settleLocks(
  casContext: CasContext,
  list: ListLeases,
  session: { name: string; uid: string },
): Promise<SettledLock[]> {
  const { locks, isDead } = await listLocks(list, session);
  const settled: SettledLock[] = [];
  for (const record of locks) {
    const { holds, waits } = sessionLockOf(record, session);
    if (holds.length + waits.length === 0) continue;
    const { lease } = record;
    const held = holds.length > 0;
    try {
      settled.push({ ...(await settleLock(casContext, record, isDead)), lease, held });
    } catch (error) {
      settled.push({ lease, held, holders: record.holders, deleted: false, error });
    }
  }
  return settled;
}

/** Deletes a revoked session, unless it has changed since it was read. */
export async function deleteRevokedSession(
  { api }: Pick<CasContext, 'api'>,
  lease: Lease,
): Promise<boolean> {
  return (await api.remove(lease)).kind === 'done';
}

/**
 * Lists all locks. Also returns a predicate that tests whether a holder or waiter is dead.
 *
 * @param revoked - a session that counts as dead, even if the LIST does not show its revocation yet
 */
async function listLocks(
  list: ListLeases,
  revoked: { name: string; uid: string } | undefined,
): Promise<{ locks: LockRecord[]; isDead: (entry: Entry) => boolean }> {
  const locks: LockRecord[] = [];
  const sessions = new Map<string, Lease>();
  for (const lease of await list()) {
    const { state } = sessionState(lease, undefined);
    if (state !== 'foreign') {
      sessions.set(lease.metadata.name, lease);
      continue;
    }
    const record = recordIn(lease);
    if (record) locks.push(record);
  }
  const isDead = (entry: Entry): boolean => {
    const lease = sessions.get(entry.session);
    const state = lease && sessionState(lease, undefined, entry.sessionUid);
    // An entry with a lock-delay must stay in the lock for that delay after its process has died. The waiters measure
    // the delay, not this command. So remove such an entry only if its own process has marked the entry as abandoned.
    if (lockDelayOf(entry) > 0) return state !== undefined && isAbandoned(state, entry.id);
    if (revoked && belongsTo(revoked)(entry)) return true;
    return state !== undefined && isKnownDead(state, entry.id);
  };
  return { locks, isDead };
}

function sessionLockOf(record: LockRecord, session: { name: string; uid: string }): SessionLock {
  const isOwnEntry = belongsTo(session);
  return {
    record,
    holds: record.holders.filter(isOwnEntry),
    waits: record.queue.filter(isOwnEntry),
  };
}

/** Returns a predicate that tests whether a holder or waiter belongs to this session. */
export function belongsTo({
  name,
  uid,
}: {
  name: string;
  uid: string;
}): (entry: Pick<Entry, 'session' | 'sessionUid'>) => boolean {
  return ({ session, sessionUid }) => session === name && sessionUid === uid;
}

type SettleResult = Pick<SettledLock, 'holders' | 'deleted' | 'error'>;

/**
 * Removes dead holders and waiters from one lock, and grants the lock to the next waiter. Sends one write if anything
 * changes. Deleting the Lease may take two more writes, because the guard's admission policies require the Lease to be
 * emptied first.
 *
 * @param isDead - called again for all entries after a conflict
 * @param fieldManager - the field manager of the write
 * @throws LeaseholdError if the write fails
 */
export function settleLock(
  casContext: CasContext,
  first: LockRecord,
  isDead: (entry: Entry) => boolean,
  fieldManager?: string,
): Promise<SettleResult> {
  const gone: SettleResult = { holders: [], deleted: true, error: undefined };
  const keptBy = ({ holders }: LockRecord): SettleResult => ({ ...gone, holders, deleted: false });
  return compareAndSwap<SettleResult>(casContext, first.lease.metadata.name, first, (lease) => {
    if (!lease) return { result: gone };
    const record = parseRecord(lease);
    const settlement = settle(record, isDead);
    if (settlement.action === 'none') return { result: keptBy(record) };
    return {
      write: async () => (await writeRecord(casContext, record, settlement, fieldManager)).outcome,
      done: (response) =>
        settlement.action === 'delete' ? gone : keptBy(parseRecord(response as Lease)),
    };
  });
}
