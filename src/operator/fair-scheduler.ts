interface Task {
  readonly namespace: string;
}

interface NamespaceState<Item> {
  readonly waiting: Fifo<Item>;
  running: number;
  /** Whether the namespace is in the round robin. */
  isInLine: boolean;
}

/** Decides which task starts next: round robin between namespaces, and in order of arrival within a namespace. */
export class FairScheduler<Item extends Task> {
  readonly #maxRunning: number;
  readonly #maxPerNamespace: number;
  /** The namespaces that have a waiting or running task. */
  readonly #namespaces = new Map<string, NamespaceState<Item>>();
  /** The namespaces that have a waiting task and are below their limit. */
  readonly #line = new Fifo<NamespaceState<Item>>();
  #running = 0;

  constructor(maxRunning: number, maxPerNamespace: number) {
    this.#maxRunning = maxRunning;
    this.#maxPerNamespace = maxPerNamespace;
  }

  add(task: Item): void {
    const state = this.#stateOf(task);
    state.waiting.push(task);
    this.#lineUp(state);
  }

  /** Returns the next task, which counts as running until {@link finish}. Undefined if no task may start now. */
  start(): Item | undefined {
    const state = this.#running < this.#maxRunning ? this.#line.shift() : undefined;
    if (!state) return undefined;
    const task = state.waiting.shift();
    this.#running += 1;
    state.running += 1;
    state.isInLine = false;
    this.#lineUp(state);
    return task;
  }

  finish(task: Item): void {
    const state = this.#stateOf(task);
    this.#running -= 1;
    state.running -= 1;
    this.#lineUp(state);
    if (state.running === 0 && state.waiting.isEmpty) this.#namespaces.delete(task.namespace);
  }

  #stateOf({ namespace }: Item): NamespaceState<Item> {
    const known = this.#namespaces.get(namespace);
    if (known) return known;
    const state = { waiting: new Fifo<Item>(), running: 0, isInLine: false };
    this.#namespaces.set(namespace, state);
    return state;
  }

  #lineUp(state: NamespaceState<Item>): void {
    if (state.isInLine || state.waiting.isEmpty || state.running >= this.#maxPerNamespace) return;
    state.isInLine = true;
    this.#line.push(state);
  }
}

/** A queue of two stacks. Taking the first element of a large array or `Set` does not take constant time in V8. */
class Fifo<Item> {
  #incoming: Item[] = [];
  #outgoing: Item[] = [];

  get isEmpty(): boolean {
    return this.#incoming.length + this.#outgoing.length === 0;
  }

  push(item: Item): void {
    this.#incoming.push(item);
  }

  shift(): Item | undefined {
    if (this.#outgoing.length === 0) {
      [this.#outgoing, this.#incoming] = [this.#incoming.reverse(), this.#outgoing];
    }
    return this.#outgoing.pop();
  }
}
