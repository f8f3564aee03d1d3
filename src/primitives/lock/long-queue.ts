import type { LockTarget } from './context.ts';

/** The longest time for which a waiter far back in the queue defers processing watch events. */
export const MAX_EVENT_DELAY_MS = 200;
/**
 * The minimum time assumed for passing the lock from one holder to the next. It is used to estimate the remaining wait.
 */
const MIN_HANDOFF_MS = 2;
/** Waiters up to this queue position process every watch event immediately. */
export const NEAR_FRONT_POSITION = 2;

/** A process that finds more waiters than this leaves the queue and retries later. */
export const MAX_WAITERS = 64;
/** The average delay before rejoining a full queue. It is multiplied by a random factor from 0.5 to 1.5. */
const REJOIN_DELAY_MS = 15_000;

/**
 * Limits the cost of a long queue. Every write to the Lease sends the whole queue to every waiter's watch. So waiters
 * far back in the queue process watch events less often, and new waiters do not join a full queue.
 */
export class LongQueue {
  readonly #target: LockTarget;
  #last: { index: number; at: number; handoff: number } | undefined;
  #rejoinAt = 0;

  constructor(target: LockTarget) {
    this.#target = target;
  }

  /**
   * Defers watch events for part of the estimated time until this waiter's turn, and for at most `MAX_EVENT_DELAY_MS`.
   * `index` is the waiter's queue position, from 0.
   */
  deferEvents(index: number): void {
    const now = this.#target.context.deps.clock.now();
    const last = this.#last;
    let handoff = last?.handoff ?? MIN_HANDOFF_MS;
    if (last && last.index > index) handoff = (now - last.at) / (last.index - index);
    if (last?.index !== index) this.#last = { index, at: now, handoff };
    if (index <= NEAR_FRONT_POSITION) return;
    const turn = (index - NEAR_FRONT_POSITION) * Math.max(MIN_HANDOFF_MS, handoff) * 0.6;
    this.#target.view.pauseWatch(Math.min(MAX_EVENT_DELAY_MS, turn));
  }

  get rejoinInMs(): number {
    return Math.max(0, this.#rejoinAt - this.#target.context.deps.clock.now());
  }

  stayOut(waiting: number): void {
    if (this.rejoinInMs > 0) return;
    const { deps } = this.#target.context;
    this.#rejoinAt = deps.clock.now() + REJOIN_DELAY_MS * (0.5 + deps.random());
    deps.observe({ type: 'queue-full', lock: this.#target.name.original, waiting });
  }
}
