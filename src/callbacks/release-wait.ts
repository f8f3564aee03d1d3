import { firstAbort } from '../util/abort.ts';

/**
 * After a shutdown signal, makes a closing client wait for the application to release what `acquire()` has returned.
 * Such work has no callback whose end the client could see.
 */
export class ReleaseWait {
  readonly #pending = new Set<{ readonly what: string }>();
  #over: AbortController | undefined;

  get names(): readonly string[] {
    return Array.from(this.#pending, ({ what }) => what);
  }

  get isActive(): boolean {
    return this.#over?.signal.aborted === false;
  }

  start(): void {
    this.#over ??= new AbortController();
  }

  /** Lets the client release the remaining holds itself. */
  end(): void {
    this.#over?.abort();
  }

  /** Resolves at {@link end}, or at once if no signal has closed the client. */
  ended(): Promise<void> {
    return this.#over ? firstAbort(this.#over.signal) : Promise.resolve();
  }

  /** @param what - a description for messages, such as `lock invoices` */
  async until(what: string, released: Promise<void>): Promise<void> {
    const wait = { what };
    this.#pending.add(wait);
    await Promise.race([released, this.ended()]);
    this.#pending.delete(wait);
  }
}
