import type { LockTarget } from './context.ts';

/** A far waiter leaves events unread for this time at most. */
export const MOST_REST_MS = 200;
/** The shortest time that a handoff is assumed to take. */
const SHORTEST_HANDOFF_MS = 2;
/** Waiters up to this place in the queue look at every event. */
export const NEAR = 2;

/** A process that finds more than this number in the queue leaves it, and looks again later. */
export const MOST_WAITING = 64;
/** The average; each time it is multiplied by a random factor from 0.5 to 1.5. */
const LOOK_AGAIN_MS = 15_000;

/** Every write of a record sends all of its entries to all that read them. So far waiters read less, and a full queue is left. */
export class LongQueue {
  readonly #target: LockTarget;
  #last: { index: number; at: number; handoff: number } | undefined;
  #lookAgainAt = 0;

  constructor(target: LockTarget) {
    this.#target = target;
  }

  /** Leaves events unread while it cannot be its turn yet, by an estimate. `index` is its place, from 0. */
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
