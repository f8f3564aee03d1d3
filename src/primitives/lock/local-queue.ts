import type { Held } from './held.ts';
import type { Caller } from './until-held.ts';

/** A caller that waits, with its neighbours in the queue. */
export interface Waiter extends Caller {
  readonly resolve: (held: Held) => void;
  readonly reject: (error: unknown) => void;
  before?: Waiter | undefined;
  after?: Waiter | undefined;
}

/** The callers of this process that wait, in the order in which they came. Thousands may come and leave at any time. */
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

  /** Takes a waiter out. Returns false if it was not in the queue any more. */
  leave(waiter: Waiter): boolean {
    const { before, after } = waiter;
    if (!before && this.#first !== waiter) return false;
    if (before) before.after = after;
    else this.#first = after;
    if (after) after.before = before;
    else this.#last = before;
    // What their callbacks have captured must not live as long as this one.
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
