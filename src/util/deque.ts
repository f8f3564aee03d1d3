interface Link<T> {
  readonly value: T;
  before: Link<T> | undefined;
  after: Link<T> | undefined;
}

/** A double-ended queue. It is a linked list, because thousands of waiters may leave from the middle at any time. */
export class Deque<T> {
  #first: Link<T> | undefined;
  #last: Link<T> | undefined;
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get first(): T | undefined {
    return this.#first?.value;
  }

  /** Appends a value. The returned function removes it, and returns false if it was no longer in the queue. */
  push(value: T): () => boolean {
    const link: Link<T> = { value, before: this.#last, after: undefined };
    if (this.#last) this.#last.after = link;
    else this.#first = link;
    this.#last = link;
    this.#size += 1;
    return () => this.#remove(link);
  }

  shift(): T | undefined {
    return this.#take(this.#first);
  }

  pop(): T | undefined {
    return this.#take(this.#last);
  }

  *[Symbol.iterator](): Generator<T> {
    for (let link = this.#first; link; link = link.after) yield link.value;
  }

  *drain(): Generator<T> {
    for (let next = this.shift(); next !== undefined; next = this.shift()) yield next;
  }

  #take(link: Link<T> | undefined): T | undefined {
    if (link) this.#remove(link);
    return link?.value;
  }

  #remove(link: Link<T>): boolean {
    const { before, after } = link;
    if (!before && this.#first !== link) return false;
    if (before) before.after = after;
    else this.#first = after;
    if (after) after.before = before;
    else this.#last = before;
    // Clear the links, so that a removed value does not keep its neighbors in memory.
    link.before = link.after = undefined;
    this.#size -= 1;
    return true;
  }
}
