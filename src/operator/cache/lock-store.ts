import { recordIn } from '../../protocol/record.ts';
import { FORMAT_VERSION, type Entry } from '../../protocol/entry.ts';
import type { Lease } from '../../protocol/lease.ts';
import { REVOKER } from '../../kube/lease/lease-api.ts';
import { isOf } from '../../admin/repair/revoke.ts';
import { Mirror } from './store.ts';
import { unlessThrown } from '../../util/errors.ts';
import { comingTroubles, type ComingTrouble, type JobTrouble } from '../../protocol/job-trouble.ts';
import { isSchedule, parseSchedule } from '../../protocol/schedule.ts';
import type { Clock } from '../../util/clock.ts';
import { longestStandstill } from '../../protocol/standstill.ts';

/** A session, as the entry of a lock names it. */
export interface SessionRef {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
}

type KeptOfEntry = 'id' | 'session' | 'sessionUid' | 'ttl' | 'lockDelay' | 'seen' | 'since';

export interface IndexedEntry extends Pick<Entry, KeptOfEntry> {
  /** Written by a newer version. This version never grants it a lock. */
  readonly isNewer: boolean;
}

export interface IndexedLock {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  readonly holders: readonly IndexedEntry[];
  readonly queue: readonly IndexedEntry[];
  readonly isUnreadable: boolean;
  /** Field manager and time of the last write by anybody who neither holds nor waits. */
  readonly foreignWrite: string | undefined;
}

/** Returns undefined for a Lease that is not a lock. */
export function indexedLock(lease: Lease): IndexedLock | undefined {
  const { namespace, name, uid = '' } = lease.metadata;
  const record = recordIn(lease);
  if (!record || typeof namespace !== 'string' || typeof name !== 'string') return undefined;
  return {
    namespace,
    name,
    uid,
    holders: record.holders.map(indexed),
    queue: record.queue.map(indexed),
    isUnreadable: record.unreadableHolders.length > 0,
    foreignWrite: foreignWrite(lease),
  };
}

function indexed({ version, ...entry }: Entry): IndexedEntry {
  const { id, session, sessionUid, ttl, lockDelay, seen, since } = entry;
  const isNewer = version > FORMAT_VERSION;
  return { id, session, sessionUid, ttl, lockDelay, seen, since, isNewer };
}

/** The field managers of leasehold that end the hold of another process. */
const SIGNING: ReadonlySet<string> = new Set([REVOKER.repair, REVOKER.supervisor]);

function foreignWrite({ metadata }: Lease): string | undefined {
  let latest: { manager: string; time: string } | undefined;
  for (const { manager = '', time = '' } of metadata.managedFields ?? []) {
    if (manager.startsWith('leasehold') && !SIGNING.has(manager)) continue;
    // All times are UTC in one format, so they sort as text.
    if (!latest || time > latest.time) latest = { manager, time };
  }
  return latest && `${latest.manager} ${latest.time}`;
}

/** The locks as a watch reports them, indexed by session. */
export class LockIndex extends Mirror<IndexedLock> {
  readonly #bySession = new Map<string, Set<IndexedLock>>();

  constructor() {
    super();
    this.subscribe((before, after) => {
      if (before) this.#forget(before);
      if (after) this.#note(after);
    });
  }

  locksOf(session: SessionRef): IndexedLock[] {
    return [...(this.#bySession.get(sessionKey(session)) ?? [])];
  }

  /** The longest TTL in the entries of the session: milliseconds; 0 if it has none. */
  longestTtl(session: SessionRef): number {
    const entries = this.locksOf(session).flatMap(({ holders, queue }) => [...holders, ...queue]);
    return Math.max(0, ...entries.filter(isOf(session)).map(({ ttl }) => ttl * 1_000));
  }

  /**
   * Since when somebody has waited longest for a lock of this session; infinite if nobody waits.
   * Waiters write this by their own clocks, which is good enough to order the revocations.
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

  #note(lock: IndexedLock): void {
    for (const session of sessionsOf(lock)) {
      const locks = this.#bySession.get(session) ?? new Set();
      this.#bySession.set(session, locks.add(lock));
    }
  }

  #forget(lock: IndexedLock): void {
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

/** The session that an entry of the lock names. */
export function sessionOf(
  { namespace }: Pick<IndexedLock, 'namespace'>,
  { session, sessionUid }: Pick<IndexedEntry, 'session' | 'sessionUid'>,
): SessionRef {
  return { namespace, name: session, uid: sessionUid };
}

function sessionsOf(lock: IndexedLock): ReadonlySet<string> {
  return new Set(
    [...lock.holders, ...lock.queue].map((entry) => sessionKey(sessionOf(lock, entry))),
  );
}

/** What the operator keeps of a scheduled job, or of another Lease with the role `state`. */
export interface IndexedJob {
  readonly namespace: string;
  readonly name: string;
  /** The troubles that it is in, or will be unless its Lease changes. Empty for what is no job. */
  readonly troubles: readonly ComingTrouble[];
}

/** Of all jobs of a namespace, the one that has been in such trouble for longest. */
interface WorstTrouble extends Pick<JobTrouble, 'kind'> {
  readonly namespace: string;
  readonly lastsMs: number;
}

/** Returns undefined for a job that cannot be read. What is known of it still holds, as nobody runs it. */
export function indexedJob(lease: Lease): IndexedJob | undefined {
  const { namespace = '', name } = lease.metadata;
  if (!isSchedule(lease)) return { namespace, name, troubles: [] };
  const troubles = unlessThrown(() => comingTroubles(parseSchedule(lease)));
  return troubles && { namespace, name, troubles };
}

/**
 * The worst trouble of each kind in each namespace.
 *
 * @param at - the current time: milliseconds since the epoch
 */
export function worstTroubles(jobs: Iterable<IndexedJob>, at: number): Iterable<WorstTrouble> {
  const worst = new Map<string, WorstTrouble>();
  for (const { namespace, troubles } of jobs) {
    for (const { kind, since, from } of troubles) {
      const key = `${namespace}/${kind}`;
      const lastsMs = at - since;
      if (at <= from || lastsMs <= (worst.get(key)?.lastsMs ?? 0)) continue;
      worst.set(key, { namespace, kind, lastsMs });
    }
  }
  return worst.values();
}

/** A change in the life of one attempt, found by comparing two states of its lock. */
export type Turn =
  | {
      readonly type: 'granted';
      readonly lock: IndexedLock;
      readonly entry: IndexedEntry;
      /** Milliseconds; undefined if the start of the wait was not seen. */
      readonly waitedMs: number | undefined;
    }
  /** It holds the lock no more. */
  | {
      readonly type: 'ended';
      readonly before: IndexedLock;
      readonly after: IndexedLock | undefined;
      readonly entry: IndexedEntry;
      readonly heldMs: number | undefined;
      /** Whether changes in between may have been missed. */
      readonly isAfterGap: boolean;
    };

/** Compares successive states of locks and reports who got a lock, who holds it no more, and how long that took. */
export class Turnover {
  readonly #clock: Clock;
  /** When each attempt began to wait or hold, by our clock. Attempts whose start was not seen are missing. */
  readonly #waits = new Map<string, number>();
  readonly #holds = new Map<string, number>();
  readonly #listeners = new Set<(turn: Turn) => void>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  subscribe(listener: (turn: Turn) => void, signal?: AbortSignal): void {
    if (signal?.aborted) return;
    this.#listeners.add(listener);
    signal?.addEventListener('abort', () => this.#listeners.delete(listener), { once: true });
  }

  readonly changed = (
    before: IndexedLock | undefined,
    after: IndexedLock | undefined,
    isAfterGap: boolean,
  ): void => {
    const namespace = (after ?? before)?.namespace ?? '';
    const waited = this.#passed(this.#waits, namespace, before?.queue, after?.queue);
    const held = this.#passed(this.#holds, namespace, before?.holders, after?.holders);
    if (after) {
      const granted = new Set(after.holders.map(({ id }) => id));
      for (const [entry, waitedMs] of waited) {
        if (granted.has(entry.id)) this.#tell({ type: 'granted', lock: after, entry, waitedMs });
      }
    }
    if (!before) return;
    for (const [entry, heldMs] of held) {
      this.#tell({ type: 'ended', before, after, entry, heldMs, isAfterGap });
    }
  };

  /** The entries that have disappeared, and how long they existed. */
  #passed(
    since: Map<string, number>,
    namespace: string,
    before: readonly IndexedEntry[] = [],
    after: readonly IndexedEntry[] = [],
  ): [IndexedEntry, number | undefined][] {
    const now = this.#clock.now();
    const key = (id: string): string => `${namespace} ${id}`;
    const old = new Set(before.map(({ id }) => id));
    const present = new Set(after.map(({ id }) => id));
    for (const id of present) if (!old.has(id)) since.set(key(id), now);
    const passed: [IndexedEntry, number | undefined][] = [];
    for (const entry of before) {
      if (present.has(entry.id)) continue;
      const began = since.get(key(entry.id));
      since.delete(key(entry.id));
      passed.push([entry, began === undefined ? undefined : now - began]);
    }
    return passed;
  }

  #tell(turn: Turn): void {
    for (const listener of this.#listeners) listener(turn);
  }
}

export interface StuckQueue {
  readonly lock: IndexedLock;
  /** For how long the queue has not been empty and the holders have not changed: milliseconds. */
  readonly standsMs: number;
}

/** Finds queues that have not moved for a number of TTLs of the first waiter. */
export class StuckQueues {
  readonly #clock: Clock;
  readonly #ttls: number;
  readonly #standing = new Map<string, { lock: IndexedLock; since: number }>();

  /** @param ttls - 0 to find none */
  constructor(clock: Clock, ttls: number) {
    this.#clock = clock;
    this.#ttls = ttls;
  }

  readonly changed = (before: IndexedLock | undefined, after: IndexedLock | undefined): void => {
    const lock = after ?? before;
    if (!lock) return;
    const key = `${lock.namespace}/${lock.name}`;
    const known = this.#standing.get(key);
    if (!after || after.queue.length === 0) this.#standing.delete(key);
    else if (known && !hasMoved(known.lock, after)) known.lock = after;
    else this.#standing.set(key, { lock: after, since: this.#clock.now() });
  };

  *all(): Iterable<StuckQueue> {
    const now = this.#clock.now();
    for (const { lock, since } of this.#standing.values()) {
      const standsMs = now - since;
      const longest = longestStandstill(lock.queue[0]?.ttl ?? 0, this.#ttls);
      if (this.#ttls > 0 && standsMs > longest) yield { lock, standsMs };
    }
  }
}

function hasMoved(before: IndexedLock, after: IndexedLock): boolean {
  if (before.uid !== after.uid || before.holders.length !== after.holders.length) return true;
  return after.holders.some(({ id }, at) => before.holders[at]?.id !== id);
}
