/**
 * Tracks since when this process has observed an unchanged value, such as a session that is not renewed, a lock with
 * the same holder, or a run that has not ended. It outlives individual attempts, so that many short waits add up to a
 * long one.
 */
export class Observation {
  #seen: string | undefined;
  #since = 0;

  /** Records the value observed at `now`. Returns since when it has been unchanged. */
  observe(what: string, now: number): number {
    if (what !== this.#seen) {
      this.#seen = what;
      this.#since = now;
    }
    return this.#since;
  }

  /** The last observed value; undefined before the first observation. */
  get seen(): string | undefined {
    return this.#seen;
  }

  /** When the value last changed; undefined before the first observation. */
  get since(): number | undefined {
    return this.#seen === undefined ? undefined : this.#since;
  }
}
