import type { Held } from './held.ts';
import type { Caller } from './until-held.ts';

/** A waiting caller: a node of the doubly linked queue. */
export interface Waiter extends Caller {
  readonly resolve: (held: Held) => void;
  readonly reject: (error: unknown) => void;
  before?: Waiter | undefined;
  after?: Waiter | undefined;
}

/**
 * A FIFO queue of the waiting callers of this process. A linked list, because thousands may join and leave at any time.
 */
export class LocalQueue {
  #first: Waiter | undefined;
  #last: Waiter | undefined;

  get first(): Waiter | undefined {
    return this.#first;
  }

  add(waiter: Waiter): void {
    waiter.before = this.#last;
    if (this.#last) this.#last.after = waiter;
    else this.#first = waiter;
    this.#last = waiter;
  }

  /** Removes a waiter. Returns false if it was no longer in the queue. */
  leave(waiter: Waiter): boolean {
    const { before, after } = waiter;
    if (!before && this.#first !== waiter) return false;
    if (before) before.after = after;
    else this.#first = after;
    if (after) after.before = before;
    else this.#last = before;
    // Clear the links, so that this waiter does not keep its neighbors and their callbacks in memory.
    waiter.before = undefined;
    waiter.after = undefined;
    return true;
  }

  take(): Waiter | undefined {
    const first = this.#first;
    if (first) this.leave(first);
    return first;
  }

  *takeAll(): Generator<Waiter> {
    for (let next = this.take(); next; next = this.take()) yield next;
  }
}
