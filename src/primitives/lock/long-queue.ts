import type { LockTarget } from './context.ts';

/** The longest time for which a waiter far back in the queue defers processing watch events. */
export const MOST_REST_MS = 200;
/** The shortest time that a handoff is assumed to take. */
const SHORTEST_HANDOFF_MS = 2;
/** Waiters up to this queue position process every watch event immediately. */
export const NEAR = 2;

/** A process that finds more waiters than this leaves the queue and retries later. */
export const MOST_WAITING = 64;
/** The average delay before rejoining a full queue. It is multiplied by a random factor from 0.5 to 1.5. */
const LOOK_AGAIN_MS = 15_000;

/**
 * Limits the cost of a long queue, where every write sends all entries to all watchers. Waiters far back in the queue
 * process events less often, and new waiters stay out of a full queue.
 */
export class LongQueue {
  readonly #target: LockTarget;
  #last: { index: number; at: number; handoff: number } | undefined;
  #lookAgainAt = 0;

  constructor(target: LockTarget) {
    this.#target = target;
  }

  /** Defers watch events until shortly before this waiter's estimated turn. `index` is its queue position, from 0. */
  rest(index: number): void {
    const now = this.#target.context.parts.clock.now();
    const last = this.#last;
    let handoff = last?.handoff ?? SHORTEST_HANDOFF_MS;
    if (last && last.index > index) handoff = (now - last.at) / (last.index - index);
    if (last?.index !== index) this.#last = { index, at: now, handoff };
    if (index <= NEAR) return;
    const turn = (index - NEAR) * Math.max(SHORTEST_HANDOFF_MS, handoff) * 0.6;
    this.#target.view.rest(Math.min(MOST_REST_MS, turn));
  }

  get outFor(): number {
    return Math.max(0, this.#lookAgainAt - this.#target.context.parts.clock.now());
  }

  stayOut(waiting: number): void {
    if (this.outFor > 0) return;
    const { parts } = this.#target.context;
    this.#lookAgainAt = parts.clock.now() + LOOK_AGAIN_MS * (0.5 + parts.random());
    parts.observe({ type: 'queue-full', lock: this.#target.name.original, waiting });
  }
}
