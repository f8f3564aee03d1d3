import type { LockTarget } from './context.ts';

/** A process with this many waiters ahead stays out of the queue, and retries later. */
export const MAX_WAITERS = 64;
/** The average delay before rejoining a full queue. It is multiplied by a random factor from 0.5 to 1.5. */
const REJOIN_DELAY_MS = 15_000;

/**
 * Keeps a waiter out of a full queue, because every write sends the whole queue to the watches of the waiters. Only its
 * position counts. If the length counted, processes that have just released the lock would take every free slot.
 */
export class FullQueue {
  readonly #target: LockTarget;
  #rejoinAt = 0;

  constructor(target: LockTarget) {
    this.#target = target;
  }

  get rejoinInMs(): number {
    return Math.max(0, this.#rejoinAt - this.#target.context.deps.clock.now());
  }

  onJoined(): void {
    this.#rejoinAt = 0;
  }

  stayOut(waiting: number): void {
    if (this.rejoinInMs > 0) return;
    const { deps } = this.#target.context;
    this.#rejoinAt = deps.clock.now() + REJOIN_DELAY_MS * (0.5 + deps.random());
    deps.observe({ type: 'queue-full', lock: this.#target.name.original, waiting });
  }
}
