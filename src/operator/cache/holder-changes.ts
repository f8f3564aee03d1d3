import type { Clock } from '../../util/clock.ts';
import type { CachedEntry, CachedLock } from './lock-store.ts';

/** A holder was added to or removed from a lock. Detected by comparing two successive states of the lock. */
export type HolderChange =
  | {
      readonly type: 'granted';
      readonly lock: CachedLock;
      readonly entry: CachedEntry;
      /** How long the new holder waited, in milliseconds. Undefined if the start of the wait was not observed. */
      readonly waitedMs: number | undefined;
    }
  /** A holder has released or lost the lock. */
  | {
      readonly type: 'ended';
      readonly before: CachedLock;
      readonly after: CachedLock | undefined;
      readonly entry: CachedEntry;
      readonly heldMs: number | undefined;
      /** Whether the watch may have missed changes between `before` and `after`. */
      readonly isAfterGap: boolean;
    };

/**
 * Compares successive states of each lock. Notifies listeners when a waiter gets the lock (with the time waited) and
 * when a holder leaves (with the time held).
 */
export class HolderChanges {
  readonly #clock: Clock;
  /**
   * When each waiter began to wait and each holder began to hold, by the operator's clock. Entries whose start was not
   * observed are absent.
   */
  readonly #waits = new Map<string, number>();
  readonly #holds = new Map<string, number>();
  readonly #listeners = new Set<(change: HolderChange) => void>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  subscribe(listener: (change: HolderChange) => void, signal?: AbortSignal): void {
    if (signal?.aborted) return;
    this.#listeners.add(listener);
    signal?.addEventListener('abort', () => this.#listeners.delete(listener), { once: true });
  }

  readonly changed = (
    before: CachedLock | undefined,
    after: CachedLock | undefined,
    isAfterGap: boolean,
  ): void => {
    const namespace = (after ?? before)?.namespace ?? '';
    const waited = this.#removedEntries(this.#waits, namespace, before?.queue, after?.queue);
    const held = this.#removedEntries(this.#holds, namespace, before?.holders, after?.holders);
    if (after) {
      const granted = new Set(after.holders.map(({ id }) => id));
      for (const [entry, waitedMs] of waited) {
        if (granted.has(entry.id)) this.#notify({ type: 'granted', lock: after, entry, waitedMs });
      }
    }
    if (!before) return;
    for (const [entry, heldMs] of held) {
      this.#notify({ type: 'ended', before, after, entry, heldMs, isAfterGap });
    }
  };

  /**
   * Compares two lists of holders or waiters. Records the current time for each entry that is new in `after`. Returns
   * each entry that is missing from `after`, with the time for which it was listed.
   */
  #removedEntries(
    since: Map<string, number>,
    namespace: string,
    before: readonly CachedEntry[] = [],
    after: readonly CachedEntry[] = [],
  ): [CachedEntry, number | undefined][] {
    const now = this.#clock.now();
    const key = (id: string): string => `${namespace} ${id}`;
    const old = new Set(before.map(({ id }) => id));
    const present = new Set(after.map(({ id }) => id));
    for (const id of present) if (!old.has(id)) since.set(key(id), now);
    const removed: [CachedEntry, number | undefined][] = [];
    for (const entry of before) {
      if (present.has(entry.id)) continue;
      const began = since.get(key(entry.id));
      since.delete(key(entry.id));
      removed.push([entry, began === undefined ? undefined : now - began]);
    }
    return removed;
  }

  #notify(change: HolderChange): void {
    for (const listener of this.#listeners) listener(change);
  }
}
