/**
 * Tracks how long this process has observed the same value. Examples of such values are a session's last renewal time,
 * a lock's holder, and a job's current run.
 *
 * Several attempts to acquire a lock share one instance. The observed time therefore accumulates, even if each attempt
 * waits only briefly.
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
