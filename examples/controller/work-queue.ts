const RETRY_DELAY_MS = 5_000;

/** Processes one key at a time, and retries failures. It starts nothing after the signal has aborted. */
export class WorkQueue {
  readonly #signal: AbortSignal;
  readonly #handler: (key: string) => Promise<void>;
  readonly #queued = new Set<string>();
  readonly #retries = new Map<string, NodeJS.Timeout>();
  #tail = Promise.resolve();

  constructor(signal: AbortSignal, handler: (key: string) => Promise<void>) {
    this.#signal = signal;
    this.#handler = handler;
  }

  /** A key that is added while it is being processed is processed again afterwards. */
  add(key: string): void {
    if (this.#queued.has(key)) return;
    this.#queued.add(key);
    this.#tail = this.#tail.then(() => this.#process(key));
  }

  /** Resolves when the keys that were added so far have been processed, or dropped after the abort. */
  idle(): Promise<void> {
    return this.#tail;
  }

  async #process(key: string): Promise<void> {
    this.#queued.delete(key);
    clearTimeout(this.#retries.get(key));
    this.#retries.delete(key);
    try {
      this.#signal.throwIfAborted();
      await this.#handler(key);
    } catch (error) {
      if (this.#signal.aborted) return; // the next leader processes every key
      console.error(`cannot reconcile ${key}, retrying:`, error);
      const retry = setTimeout(() => this.add(key), RETRY_DELAY_MS);
      this.#retries.set(key, retry);
    }
  }
}
