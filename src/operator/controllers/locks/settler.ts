import { settleLock } from '../../../session/revoke.ts';
import { unlessNotFound } from '../../../kube/status-error.ts';
import { FORMAT_VERSION, type Entry } from '../../../protocol/entry.ts';
import { lockDelayOf } from '../../../protocol/lock-delay.ts';
import { parseRecord } from '../../../protocol/record.ts';
import { mapConcurrently } from '../../../util/map-concurrently.ts';
import {
  sessionKey,
  type CachedEntry,
  type CachedLock,
  type SessionRef,
} from '../../cache/lock-store.ts';
import { keyOfName } from '../../cache/store.ts';
import { failFastContext, type Context } from '../../context.ts';
import { lockRef } from '../../events/report.ts';
import type { Proof } from '../../../protocol/death-proof.ts';
import type { NodeShutdown } from '../../proofs/node-shutdown.ts';

/**
 * How many dead sessions to remember. Beyond this limit, the operator forgets the oldest dead session. If that session
 * still holds locks, the waiters of those locks remove the session without the operator.
 */
const MAX_DEAD_SESSIONS = 5_000;
/**
 * How long a session is remembered as dead, counted from the end of its lock delay. The time is limited, because an
 * etcd restore may bring the session back to life.
 */
const FORGOTTEN_AFTER_MS = 3_600_000;
/** How many locks of one dead session are updated concurrently. One process may hold a thousand locks. */
const CONCURRENCY = 4;

interface Death {
  readonly session: SessionRef;
  readonly proof: Proof | NodeShutdown | undefined;
  /** When the operator learned of the death, by its own clock. */
  readonly reportedAt: number;
  /** How long after `reportedAt` the session may be revoked. */
  readonly crashDelayMs: number;
  /**
   * Whether the session is already revoked or deleted. While this is false, the session gets no new locks, but keeps
   * those that it holds.
   */
  isFinal: boolean;
  finalSince: number;
  /** The holder entries whose removal was reported. Both the watch and the response to a write can show a removal. */
  readonly reportedHolds: Set<string>;
}

type EntryRef = Pick<CachedEntry, 'id' | 'session' | 'sessionUid' | 'lockDelay' | 'seen'>;

interface SettleRun {
  readonly result: Promise<boolean>;
  /** A queued second update of the lock. It is needed if more sessions have died since the current update started. */
  next: Promise<boolean> | undefined;
}

/**
 * Removes dead sessions from locks, and grants the locks to the next waiters. It uses the same `settle()` function as
 * clients do.
 */
export class Settler {
  readonly #context: Pick<Context, 'apiOf' | 'clock' | 'lockStore' | 'report'>;
  readonly #dead = new Map<string, Death>();
  /** Entries whose session has been missing for a full TTL, and the lock delay that has passed too, in milliseconds. */
  readonly #orphaned = new Map<string, number>();
  readonly #settling = new Map<string, SettleRun>();

  constructor(context: Pick<Context, 'apiOf' | 'clock' | 'lockStore' | 'report'>) {
    this.#context = context;
  }

  /** Records that the session is about to be revoked. It gets no new locks, but keeps those that it holds. */
  markDying(session: SessionRef, proof: Proof | NodeShutdown | undefined, crashDelayMs = 0): Death {
    const key = sessionKey(session);
    const known = this.#dead.get(key);
    if (known) return known;
    const reportedAt = this.#context.clock.now();
    const death = {
      session,
      proof,
      reportedAt,
      crashDelayMs,
      isFinal: false,
      finalSince: reportedAt,
      reportedHolds: new Set<string>(),
    };
    this.#dead.set(key, death);
    const [oldest = ''] = this.#dead.keys();
    if (this.#dead.size > MAX_DEAD_SESSIONS) this.#dead.delete(oldest);
    return death;
  }

  /** Undoes {@link markDying} if the session was not revoked after all. */
  markAlive(session: SessionRef): void {
    const key = sessionKey(session);
    if (this.#dead.get(key)?.isFinal === false) this.#dead.delete(key);
  }

  markDead(session: SessionRef, proof: Proof | NodeShutdown | undefined): void {
    const death = this.markDying(session, proof);
    if (!death.isFinal) death.finalSince = this.#context.clock.now();
    death.isFinal = true;
  }

  /**
   * Whether the session is known to be dead. If so, this class reports the locks that the session has lost, so callers
   * need not report them.
   */
  isKnownDead(session: SessionRef): boolean {
    return this.#dead.has(sessionKey(session));
  }

  /** Whether the lock has a holder or waiter that must be removed because its session is dead. */
  needsSettling(lock: CachedLock): boolean {
    return this.#dead.size > 0 && this.#deathIn(lock) !== undefined;
  }

  /**
   * Removes a dead session from all its locks, and grants those locks to the next waiters. Locks with waiters go first.
   *
   * @returns whether all locks were updated
   */
  async settleLocksOf(session: SessionRef): Promise<boolean> {
    const awaited = (lock: CachedLock): number => (lock.queue.length > 0 ? 0 : 1);
    const locks = this.#context.lockStore.locksOf(session).sort((a, b) => awaited(a) - awaited(b));
    const results = await mapConcurrently(locks, CONCURRENCY, (lock) => this.settle(lock));
    return results.every(Boolean);
  }

  /**
   * Removes dead sessions from one lock, grants the lock to the next waiters, and reports any error. Calls for the same
   * lock are serialized.
   *
   * @returns whether the lock was updated without an error
   */
  settle(lock: CachedLock): Promise<boolean> {
    const running = this.#settling.get(keyOfName(lock));
    if (!running) return this.#begin(lock);
    // Queue one more update of the lock. The update in progress may have started before the operator learned of the
    // latest dead session.
    running.next ??= running.result.then(() => this.#begin(lock));
    return running.next;
  }

  /** Reports the dead holders that this change has removed. A waiter may remove them before the operator does. */
  observeChange(before: CachedLock, after: CachedLock | undefined): void {
    const holders = after?.holders ?? [];
    const removed = before.holders.filter(
      (entry) =>
        this.#deathOf(before.namespace, entry) && !holders.some(({ id }) => id === entry.id),
    );
    this.#reportRemoval(before, removed, holders);
  }

  #begin(lock: CachedLock): Promise<boolean> {
    const key = keyOfName(lock);
    const result = this.#settle(lock)
      .then(() => true)
      .catch((error: unknown) => {
        const what = `update the holders and waiters of lock ${lock.name} in namespace ${lock.namespace}`;
        this.#context.report({ type: 'failed', what, error });
        return false;
      })
      .finally(() => {
        // Keep the map entry if another update is queued: that update will replace it.
        if (settling.next === undefined) this.#settling.delete(key);
      });
    const settling: SettleRun = { result, next: undefined };
    this.#settling.set(key, settling);
    return result;
  }

  /**
   * Removes the given holders and waiters, whose sessions have been missing for a TTL, and grants the lock to the next
   * waiters.
   *
   * @returns whether the lock was settled
   */
  async drop(lock: CachedLock, attempts: readonly string[]): Promise<boolean> {
    const entries = [...lock.holders, ...lock.queue].filter(({ id }) => attempts.includes(id));
    for (const entry of entries) this.#orphaned.set(entryKey(lock, entry.id), lockDelayOf(entry));
    const isSettled = await this.settle(lock);
    for (const { id } of entries) this.#orphaned.delete(entryKey(lock, id));
    return isSettled;
  }

  async #settle(lock: CachedLock): Promise<void> {
    const { namespace, name } = lock;
    const { apiOf, clock } = this.#context;
    const api = apiOf(namespace);
    const read = unlessNotFound(await api.get(name), `lock ${name}`);
    if (!read) return;
    const record = parseRecord(read.body);
    const shouldRemove = (one: Entry): boolean => this.#shouldRemove(lock, one);
    const dropped = [...record.holders, ...record.queue].filter(shouldRemove);
    if (dropped.length === 0) return;
    const state = await settleLock(failFastContext(api, clock), record, shouldRemove);
    this.#reportRemoval(lock, dropped, state.holders);
  }

  #reportRemoval(
    lock: CachedLock,
    removed: readonly EntryRef[],
    holders: readonly EntryRef[],
  ): void {
    const { namespace } = lock;
    const { clock, report } = this.#context;
    const reportedOf = (entry: EntryRef) => this.#deathOf(namespace, entry)?.reportedHolds;
    const holds = removed.filter(({ seen }) => seen === undefined);
    const unreported = holds.filter((entry) => !reportedOf(entry)?.has(entryKey(lock, entry.id)));
    for (const entry of unreported) reportedOf(entry)?.add(entryKey(lock, entry.id));
    const held = holds.length > 0;
    const entries = held ? unreported : removed;
    if (entries.length === 0) return;
    const death = entries
      .map((entry) => this.#deathOf(namespace, entry))
      .find((one) => one !== undefined);
    report({
      type: 'settled',
      ...lockRef(lock),
      holders,
      session: death?.session,
      proof: death?.proof,
      held,
      delayMs: (death?.crashDelayMs ?? 0) + Math.max(...entries.map(lockDelayOf)),
      tookMs: death ? clock.now() - death.reportedAt : 0,
    });
  }

  #shouldRemove(lock: CachedLock, entry: Entry): boolean {
    // Never remove an entry that a newer version of leasehold wrote in a newer format.
    if (entry.version > FORMAT_VERSION) return false;
    // A stale cache may have shown a shorter delay than the entry has now.
    const countedMs = this.#orphaned.get(entryKey(lock, entry.id));
    if (countedMs !== undefined && countedMs >= lockDelayOf(entry)) return true;
    const death = this.#deathOf(lock.namespace, entry);
    // Remove a waiter (only waiters have `seen`) as soon as its session is about to be revoked. Remove a holder only
    // after the revocation and the lock delay.
    return death !== undefined && (this.#isLockDelayOver(death, entry) || entry.seen !== undefined);
  }

  /**
   * Whether the lock delay of this entry has passed since the entry's session was revoked. Until then, the entry stays
   * in the lock. A later run of the garbage collector removes the entry.
   */
  #isLockDelayOver(
    { isFinal, finalSince }: Death,
    entry: Pick<Entry, 'lockDelay' | 'seen'>,
  ): boolean {
    return isFinal && this.#context.clock.now() - finalSince >= lockDelayOf(entry);
  }

  #deathOf(
    namespace: string,
    entry: Pick<Entry, 'session' | 'sessionUid' | 'lockDelay' | 'seen'>,
  ): Death | undefined {
    const { session: name, sessionUid: uid } = entry;
    const key = sessionKey({ namespace, name, uid });
    const death = this.#dead.get(key);
    if (!death?.isFinal) return death;
    const countedFor = this.#context.clock.now() - death.finalSince - lockDelayOf(entry);
    if (countedFor >= FORGOTTEN_AFTER_MS) this.#dead.delete(key);
    return this.#dead.get(key);
  }

  #deathIn({ namespace, holders, queue }: CachedLock): Death | undefined {
    for (const entry of [...holders, ...queue]) {
      const death = this.#deathOf(namespace, entry);
      if (death && !entry.isNewer && this.#isLockDelayOver(death, entry)) return death;
    }
    return undefined;
  }
}

/**
 * Returns a unique key for a holder or waiter. It includes the lock, because the same entry ID can be copied into
 * another lock.
 */
function entryKey(lock: CachedLock, id: string): string {
  return `${keyOfName(lock)}/${id}`;
}
