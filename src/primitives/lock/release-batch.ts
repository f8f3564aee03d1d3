/**
 * The permits of one semaphore that this process is releasing. Parallel releases would conflict with each other, so
 * they take turns, and each write also removes the entries that wait for their turn.
 */
export class ReleaseBatch {
  readonly #attemptIds = new Set<string>();
  #last: Promise<unknown> | undefined;

  has(attemptId: string): boolean {
    return this.#attemptIds.has(attemptId);
  }

  /** The caller must have stopped relying on the attempt, because another release may remove it from now on. */
  add<T>(attemptId: string, release: () => Promise<T>): Promise<T> {
    this.#attemptIds.add(attemptId);
    const releasing = this.#last?.then(release, release) ?? release();
    const released: Promise<T> = releasing.finally(() => {
      this.#attemptIds.delete(attemptId);
      if (this.#last === released) this.#last = undefined;
    });
    this.#last = released;
    return released;
  }
}
