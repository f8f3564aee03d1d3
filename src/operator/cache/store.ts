export interface Named {
  readonly namespace: string;
  readonly name: string;
}

/** `before` is undefined for a new object, `after` for a deleted one. */
type ChangeListener<Item> = (
  before: Item | undefined,
  after: Item | undefined,
  /** Whether changes in between may have been missed. */
  isAfterGap: boolean,
) => void;

/** The objects of a collection, as a watch reports them. */
export class Mirror<Item extends Named> {
  readonly #keyOf: (item: Item) => string;
  readonly #items = new Map<string, Item>();
  readonly #listeners = new Set<ChangeListener<Item>>();

  /** @param keyOf - by default, an object that was created again counts as the same */
  constructor(keyOf: (item: Item) => string = keyOfName) {
    this.#keyOf = keyOf;
  }

  /** Calls the listener for every change until the signal aborts. After a new list these are the differences. */
  subscribe(listener: ChangeListener<Item>, signal?: AbortSignal): void {
    if (signal?.aborted) return;
    this.#listeners.add(listener);
    signal?.addEventListener('abort', () => this.#listeners.delete(listener), { once: true });
  }

  get size(): number {
    return this.#items.size;
  }

  all(): Iterable<Item> {
    return this.#items.values();
  }

  get(key: string): Item | undefined {
    return this.#items.get(key);
  }

  /** Replaces all objects of a namespace, or of all namespaces if undefined. */
  listed(items: readonly Item[], namespace: string | undefined): void {
    const present = new Set(items.map(this.#keyOf));
    for (const item of items) this.written(item, true);
    for (const [key, item] of this.#items) {
      const isListed = namespace === undefined || item.namespace === namespace;
      if (isListed && !present.has(key)) this.deleted(item, true);
    }
  }

  /** Call it for every state that the watch reports, in order. */
  written(item: Item, isAfterGap = false): void {
    const key = this.#keyOf(item);
    const before = this.#items.get(key);
    this.#items.set(key, item);
    for (const listener of this.#listeners) listener(before, item, isAfterGap);
  }

  deleted(item: Item, isAfterGap = false): void {
    this.forget(this.#keyOf(item), isAfterGap);
  }

  forget(key: string, isAfterGap = false): void {
    const before = this.#items.get(key);
    if (!this.#items.delete(key)) return;
    for (const listener of this.#listeners) listener(before, undefined, isAfterGap);
  }
}

export function keyOfName({ namespace, name }: Named): string {
  return `${namespace}/${name}`;
}
