import { maxStallMs } from '../../diagnosis/locks/stall.ts';
import type { Clock } from '../../util/clock.ts';
import type { CachedLock } from './lock-store.ts';

export interface StuckQueue {
  readonly lock: CachedLock;
  /** How long the lock has had waiters without any change of its holders, in milliseconds. */
  readonly standsMs: number;
}

/**
 * Detects stuck lock queues. A queue is stuck if the lock has waiters, and its holders have not changed for too long.
 * The age of the first waiter would be a poor signal, because waiters with a timeout come and go.
 */
export class StuckQueues {
  readonly #clock: Clock;
  readonly #ttls: number;
  readonly #unmoved = new Map<string, { lock: CachedLock; since: number }>();

  /** @param ttls - after how many TTLs without progress a queue counts as stuck; 0 disables detection */
  constructor(clock: Clock, ttls: number) {
    this.#clock = clock;
    this.#ttls = ttls;
  }

  readonly changed = (before: CachedLock | undefined, after: CachedLock | undefined): void => {
    const lock = after ?? before;
    if (!lock) return;
    const key = `${lock.namespace}/${lock.name}`;
    const known = this.#unmoved.get(key);
    if (!after || after.queue.length === 0) this.#unmoved.delete(key);
    else if (known && !hasMoved(known.lock, after)) known.lock = after;
    else this.#unmoved.set(key, { lock: after, since: this.#clock.now() });
  };

  *all(): Iterable<StuckQueue> {
    const now = this.#clock.now();
    for (const { lock, since } of this.#unmoved.values()) {
      const standsMs = now - since;
      const longest = maxStallMs(lock, ({ pod }) => pod, this.#ttls);
      if (this.#ttls > 0 && standsMs > longest) yield { lock, standsMs };
    }
  }
}

function hasMoved(before: CachedLock, after: CachedLock): boolean {
  if (before.uid !== after.uid || before.holders.length !== after.holders.length) return true;
  return after.holders.some(({ id }, at) => before.holders[at]?.id !== id);
}
