/**
 * Tracks how long this process has seen a value stay unchanged, for example the last renewal of a session, the holder
 * of a lock, or the current run of a job. One instance is reused across acquisition attempts, so the observed time adds
 * up even if each attempt waits only briefly.
 */
export class Observation {
  #seen: string | undefined;
  #since = 0;

  /** Records the value observed at time `now`. Returns the time since which the value has been unchanged. */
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
