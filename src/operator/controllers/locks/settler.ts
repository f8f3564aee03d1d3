import { mapSome } from '../../../util/map-some.ts';
import { FORMAT_VERSION, type Entry } from '../../../protocol/entry.ts';
import { lockDelayOf } from '../../../protocol/lock-delay.ts';
import { parseRecord } from '../../../protocol/record.ts';
import { foundBy } from '../../../kube/status-error.ts';
import { settleLock } from '../../../admin/repair/revoke.ts';
import { briefly, type Context } from '../../context.ts';
import type { Proof } from '../../proofs/death.ts';
import { sessionKey, type IndexedLock, type SessionRef } from '../../cache/lock-store.ts';
import { keyOfName } from '../../cache/store.ts';
import { lockRef } from '../../events/report.ts';

/** Dead sessions to remember. The locks of a forgotten one are left to their waiters. */
const MOST_REMEMBERED = 5_000;
/** How long a death counts after the lock-delay. A restore of etcd may have revived the session. */
const FORGOTTEN_AFTER_MS = 3_600_000;
/** Locks of one session to settle at a time. A process may hold a thousand. */
const CONCURRENCY = 4;

interface Death {
  readonly session: SessionRef;
  readonly proof: Proof | undefined;
  /** By our clock. */
  readonly reportedAt: number;
  /** Whether the session is blank or missing. Until then it is granted nothing, but keeps what it holds. */
  isFinal: boolean;
  finalSince: number;
}

interface Settling {
  readonly lasts: Promise<boolean>;
  /** Settles the lock again after that, as more may have become known since it started. */
  next: Promise<boolean> | undefined;
}

/** Removes dead sessions from their locks and grants these to the next waiters, by the same function as all others. */
export class Settler {
  readonly #parts: Pick<Context, 'apiOf' | 'clock' | 'index' | 'report'>;
  readonly #dead = new Map<string, Death>();
  /** Entries whose session has been missing for its TTL. */
  readonly #void = new Set<string>();
  readonly #settling = new Map<string, Settling>();

  constructor(parts: Pick<Context, 'apiOf' | 'clock' | 'index' | 'report'>) {
    this.#parts = parts;
  }

  /** The session is about to be revoked. No lock is granted to it any more, but it keeps what it holds. */
  isDying(session: SessionRef, proof: Proof | undefined): Death {
    const key = sessionKey(session);
    const known = this.#dead.get(key);
    if (known) return known;
    const reportedAt = this.#parts.clock.now();
    const death = { session, proof, reportedAt, isFinal: false, finalSince: reportedAt };
    this.#dead.set(key, death);
    const [oldest = ''] = this.#dead.keys();
    if (this.#dead.size > MOST_REMEMBERED) this.#dead.delete(oldest);
    return death;
  }

  /** The session was not revoked after all. */
  isAlive(session: SessionRef): void {
    const key = sessionKey(session);
    if (this.#dead.get(key)?.isFinal === false) this.#dead.delete(key);
  }

  isDead(session: SessionRef, proof: Proof | undefined): void {
    const death = this.isDying(session, proof);
    if (!death.isFinal) death.finalSince = this.#parts.clock.now();
    death.isFinal = true;
  }

  /** Whether the session is known to be dead. Then others report its lost locks, with the proof. */
  isKnownDead(session: SessionRef): boolean {
    return this.#dead.has(sessionKey(session));
  }

  /** Whether the lock names a dead session and has to be settled. */
  concerns(lock: IndexedLock): boolean {
    return this.#dead.size > 0 && this.#deathIn(lock) !== undefined;
  }

  /**
   * Settles all locks of the session. Those that somebody waits for go first.
   *
   * @returns whether all were settled
   */
  async settleLocksOf(session: SessionRef): Promise<boolean> {
    const awaited = (lock: IndexedLock): number => (lock.queue.length > 0 ? 0 : 1);
    const locks = this.#parts.index.locksOf(session).sort((a, b) => awaited(a) - awaited(b));
    const results = await mapSome(locks, CONCURRENCY, (lock) => this.settle(lock));
    return results.every(Boolean);
  }

  /**
   * Settles one lock. Runs once at a time for each lock, and reports its errors.
   *
   * @returns whether the lock was settled
   */
  settle(lock: IndexedLock): Promise<boolean> {
    const running = this.#settling.get(keyOfName(lock));
    if (!running) return this.#begin(lock);
    // The running one may have read the lock before this death was known. So settle it once more.
    running.next ??= running.lasts.then(() => this.#begin(lock));
    return running.next;
  }

  #begin(lock: IndexedLock): Promise<boolean> {
    const key = keyOfName(lock);
    const lasts = this.#settle(lock)
      .then(() => true)
      .catch((error: unknown) => {
        const what = `settle lock ${lock.name} in namespace ${lock.namespace}`;
        this.#parts.report({ type: 'failed', what, error });
        return false;
      })
      .finally(() => {
        // Otherwise the next run has replaced this one in the map.
        if (settling.next === undefined) this.#settling.delete(key);
      });
    const settling: Settling = { lasts, next: undefined };
    this.#settling.set(key, settling);
    return lasts;
  }

  /**
   * Settles a lock and drops these entries, whose sessions have been missing for a TTL.
   *
   * @returns whether the lock was settled
   */
  async drop(lock: IndexedLock, attempts: readonly string[]): Promise<boolean> {
    const keys = attempts.map((id) => voidKey(lock, id));
    for (const key of keys) this.#void.add(key);
    const isSettled = await this.settle(lock);
    for (const key of keys) this.#void.delete(key);
    return isSettled;
  }

  async #settle(lock: IndexedLock): Promise<void> {
    const { namespace, name, holders } = lock;
    const { apiOf, clock, report } = this.#parts;
    const api = apiOf(namespace);
    const read = foundBy(await api.get(name), `lock ${name}`);
    if (!read) return;
    const record = parseRecord(read.body);
    const goes = (one: Entry): boolean => this.#goes(lock, one);
    const dropped = [...record.holders, ...record.queue].filter(goes);
    if (dropped.length === 0) return;
    const state = await settleLock(briefly(api, clock), record, goes);
    const death = dropped
      .map((entry) => this.#deathOf(namespace, entry))
      .find((one) => one !== undefined);
    const held = holders.some(({ id }) => dropped.some((entry) => entry.id === id));
    report({
      type: 'settled',
      ...lockRef(lock),
      holders: state.holders,
      session: death?.session,
      proof: death?.proof,
      held,
      tookMs: death ? clock.now() - death.reportedAt : 0,
    });
  }

  #goes(lock: IndexedLock, entry: Entry): boolean {
    // This version never removes entries of a newer one.
    if (entry.version > FORMAT_VERSION) return false;
    if (this.#void.has(voidKey(lock, entry.id))) return true;
    const death = this.#deathOf(lock.namespace, entry);
    // `seen` marks a waiter. A dying session loses its place in queues, but not its locks.
    return death !== undefined && (this.#isOver(death, entry) || entry.seen !== undefined);
  }

  /** Whether the entry's lock-delay has passed. If not, the next sweep settles the lock. */
  #isOver({ isFinal, finalSince }: Death, entry: Pick<Entry, 'lockDelay' | 'seen'>): boolean {
    return isFinal && this.#parts.clock.now() - finalSince >= lockDelayOf(entry);
  }

  #deathOf(
    namespace: string,
    entry: Pick<Entry, 'session' | 'sessionUid' | 'lockDelay' | 'seen'>,
  ): Death | undefined {
    const { session: name, sessionUid: uid } = entry;
    const key = sessionKey({ namespace, name, uid });
    const death = this.#dead.get(key);
    if (!death?.isFinal) return death;
    const countedFor = this.#parts.clock.now() - death.finalSince - lockDelayOf(entry);
    if (countedFor >= FORGOTTEN_AFTER_MS) this.#dead.delete(key);
    return this.#dead.get(key);
  }

  #deathIn({ namespace, holders, queue }: IndexedLock): Death | undefined {
    for (const entry of [...holders, ...queue]) {
      const death = this.#deathOf(namespace, entry);
      if (death && !entry.isNewer && this.#isOver(death, entry)) return death;
    }
    return undefined;
  }
}

/** Includes the lock, as anybody can copy the id of an entry into another lock. */
function voidKey(lock: IndexedLock, id: string): string {
  return `${keyOfName(lock)}/${id}`;
}
