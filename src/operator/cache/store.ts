export interface NamespacedName {
  readonly namespace: string;
  readonly name: string;
}

/** Called for each change. `before` is undefined for a new object, and `after` is undefined for a deleted one. */
type ChangeListener<Item> = (
  before: Item | undefined,
  after: Item | undefined,
  /** Whether the watch may have missed changes between `before` and `after`. */
  isAfterGap: boolean,
) => void;

/** An in-memory copy of a collection, kept up to date by an informer. Notifies subscribers of every change. */
export class Store<Item extends NamespacedName> {
  readonly #keyOf: (item: Item) => string;
  readonly #items = new Map<string, Item>();
  readonly #listed = new Set<string | undefined>();
  readonly #listeners = new Set<ChangeListener<Item>>();

  /** @param keyOf - defaults to namespace and name, so a recreated object counts as the same object */
  constructor(keyOf: (item: Item) => string = keyOfName) {
    this.#keyOf = keyOf;
  }

  /**
   * Calls the listener for every change until the signal aborts. After a relist, it is called for each listed or
   * removed object.
   */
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

  /** Whether this namespace has been listed. Until then, an object that is not stored may still exist. */
  hasListed(namespace: string): boolean {
    return this.#listed.has(undefined) || this.#listed.has(namespace);
  }

  /** Replaces the stored objects of `namespace` with `items`. If `namespace` is undefined, replaces all objects. */
  replace(items: readonly Item[], namespace: string | undefined): void {
    this.#listed.add(namespace);
    const present = new Set(items.map(this.#keyOf));
    for (const item of items) this.update(item, true);
    for (const [key, item] of this.#items) {
      const isListed = namespace === undefined || item.namespace === namespace;
      if (isListed && !present.has(key)) this.delete(item, true);
    }
  }

  /** Adds or updates an object. Must be called for every watch event, in order. */
  update(item: Item, isAfterGap = false): void {
    const key = this.#keyOf(item);
    const before = this.#items.get(key);
    this.#items.set(key, item);
    for (const listener of this.#listeners) listener(before, item, isAfterGap);
  }

  delete(item: Item, isAfterGap = false): void {
    this.deleteKey(this.#keyOf(item), isAfterGap);
  }

  deleteKey(key: string, isAfterGap = false): void {
    const before = this.#items.get(key);
    if (!this.#items.delete(key)) return;
    for (const listener of this.#listeners) listener(before, undefined, isAfterGap);
  }
}

export function keyOfName({ namespace, name }: NamespacedName): string {
  return `${namespace}/${name}`;
}
