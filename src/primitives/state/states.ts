import { leaseName } from '../../protocol/lease-name.ts';
import { StateCell, type StateContext } from './state-cell.ts';
import type { StateKind } from './state-lease.ts';

/** How many counters, latches and barriers the LRU cache keeps. Using an evicted one again costs a GET. */
const MAX_CACHED_STATES = 1_000;

export class States {
  readonly #context: StateContext;
  readonly #cells = new Map<string, StateCell<never, never, never>>();
  readonly #closing = new AbortController();

  constructor(context: StateContext) {
    this.#context = context;
  }

  /**
   * @param key - identifies the kind, including the parameters that the program declares for it
   * @throws LeaseholdError `INVALID_ARGUMENT`
   */
  cell<State, Operation, Result>(
    original: string,
    key: string,
    kind: StateKind<State, Operation, Result>,
  ): () => StateCell<State, Operation, Result> {
    const name = leaseName(original);
    const id = `${key} ${name.lease}`;
    return () => {
      // The cast is safe because the id includes the kind.
      const known = this.#cells.get(id) as StateCell<State, Operation, Result> | undefined;
      const cell = known ?? new StateCell(this.#context, name, kind);
      if (this.#closing.signal.aborted) void cell.close();
      // Delete and insert the key again, so that the map stays in LRU order.
      this.#cells.delete(id);
      this.#cells.set(id, cell as unknown as StateCell<never, never, never>);
      this.#evict();
      return cell;
    };
  }

  /** Rejects all waiting calls. Resolves when no write is in flight. */
  async close(): Promise<void> {
    this.#closing.abort();
    await Promise.all([...this.#cells.values()].map((cell) => cell.close()));
  }

  #evict(): void {
    if (this.#cells.size <= MAX_CACHED_STATES) return;
    for (const [key, cell] of this.#cells) {
      if (!cell.isIdle) continue;
      this.#cells.delete(key);
      return;
    }
  }
}
