import { belongsTo } from '../../admin/repair/revoke.ts';
import { REVOKER } from '../../kube/lease/lease-api.ts';
import { FORMAT_VERSION, type Entry } from '../../protocol/entry.ts';
import type { Lease } from '../../protocol/lease.ts';
import { recordIn } from '../../protocol/record.ts';
import { Store } from './store.ts';

/** Identifies the session that a lock entry belongs to. */
export interface SessionRef {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
}

type CachedEntryField = 'id' | 'session' | 'sessionUid' | 'ttl' | 'lockDelay' | 'seen' | 'since';

export interface CachedEntry extends Pick<Entry, CachedEntryField> {
  /**
   * Whether a newer version of leasehold wrote the entry, in a format that this operator does not support. The operator
   * never grants the lock to such an entry.
   */
  readonly isNewer: boolean;
}

export interface CachedLock {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  readonly holders: readonly CachedEntry[];
  readonly queue: readonly CachedEntry[];
  readonly isUnreadable: boolean;
  /** Field manager and time of the last write that did not come from a holder or waiter. */
  readonly foreignWrite: string | undefined;
}

/** Returns undefined for a Lease that is not a lock. */
export function cachedLock(lease: Lease): CachedLock | undefined {
  const { namespace, name, uid = '' } = lease.metadata;
  const record = recordIn(lease);
  if (!record || typeof namespace !== 'string' || typeof name !== 'string') return undefined;
  return {
    namespace,
    name,
    uid,
    holders: record.holders.map(cachedEntry),
    queue: record.queue.map(cachedEntry),
    isUnreadable: record.unreadableHolders.length > 0,
    foreignWrite: foreignWrite(lease),
  };
}

function cachedEntry({ version, ...entry }: Entry): CachedEntry {
  const { id, session, sessionUid, ttl, lockDelay, seen, since } = entry;
  const isNewer = version > FORMAT_VERSION;
  return { id, session, sessionUid, ttl, lockDelay, seen, since, isNewer };
}

/** The field managers that leasehold uses when it removes another process from a lock. */
const REVOKING_MANAGERS: ReadonlySet<string> = new Set([REVOKER.repair, REVOKER.supervisor]);

function foreignWrite({ metadata }: Lease): string | undefined {
  let latest: { manager: string; time: string } | undefined;
  for (const { manager = '', time = '' } of metadata.managedFields ?? []) {
    if (manager.startsWith('leasehold') && !REVOKING_MANAGERS.has(manager)) continue;
    // Comparing the timestamps as strings works, because they are all in UTC and have the same format.
    if (!latest || time > latest.time) latest = { manager, time };
  }
  return latest && `${latest.manager} ${latest.time}`;
}

/** The cached locks, indexed by session. */
export class LockStore extends Store<CachedLock> {
  readonly #bySession = new Map<string, Set<CachedLock>>();

  constructor() {
    super();
    this.subscribe((before, after) => {
      if (before) this.#removeFromIndex(before);
      if (after) this.#addToIndex(after);
    });
  }

  locksOf(session: SessionRef): CachedLock[] {
    return [...(this.#bySession.get(sessionKey(session)) ?? [])];
  }

  /**
   * The longest TTL in any of the session's holder or waiter entries, in milliseconds. Returns 0 if the session has no
   * entries.
   */
  longestTtl(session: SessionRef): number {
    const entries = this.locksOf(session).flatMap(({ holders, queue }) => [...holders, ...queue]);
    return Math.max(0, ...entries.filter(belongsTo(session)).map(({ ttl }) => ttl * 1_000));
  }

  /**
   * Finds the other sessions that wait for a lock of this session, and returns the earliest start of their waits.
   * Returns Infinity if there are no waiters. The time comes from the waiter's own clock, which is accurate enough to
   * prioritize revocations.
   */
  oldestWaiter(session: SessionRef): number {
    let oldest = Infinity;
    for (const { queue } of this.locksOf(session)) {
      for (const { since = Infinity, session: name } of queue) {
        if (name !== session.name) oldest = Math.min(oldest, since);
      }
    }
    return oldest;
  }

  #addToIndex(lock: CachedLock): void {
    for (const session of sessionsOf(lock)) {
      const locks = this.#bySession.get(session) ?? new Set();
      this.#bySession.set(session, locks.add(lock));
    }
  }

  #removeFromIndex(lock: CachedLock): void {
    for (const session of sessionsOf(lock)) {
      const locks = this.#bySession.get(session);
      locks?.delete(lock);
      if (locks?.size === 0) this.#bySession.delete(session);
    }
  }
}

export function sessionKey({ namespace, name, uid }: SessionRef): string {
  return `${namespace}/${name}/${uid}`;
}

/** Returns the session that an entry of the lock belongs to. */
export function sessionOf(
  { namespace }: Pick<CachedLock, 'namespace'>,
  { session, sessionUid }: Pick<CachedEntry, 'session' | 'sessionUid'>,
): SessionRef {
  return { namespace, name: session, uid: sessionUid };
}

function sessionsOf(lock: CachedLock): ReadonlySet<string> {
  return new Set(
    [...lock.holders, ...lock.queue].map((entry) => sessionKey(sessionOf(lock, entry))),
  );
}
