/**
 * Since when this process has seen the same: a session without a renewal, a lock in the same hands, a run that
 * has not ended. It outlives the attempts that look, so that many short waits add up to a long one.
 */
export class Sighting {
  #seen: string | undefined;
  #since = 0;

  /** Takes in what is seen at `now`; returns since when it has been the same. */
  see(what: string, now: number): number {
    if (what !== this.#seen) {
      this.#seen = what;
      this.#since = now;
    }
    return this.#since;
  }

  /** What was seen last; undefined before the first sight. */
  get seen(): string | undefined {
    return this.#seen;
  }

  /** Undefined before the first sight. */
  get since(): number | undefined {
    return this.#seen === undefined ? undefined : this.#since;
  }
}
