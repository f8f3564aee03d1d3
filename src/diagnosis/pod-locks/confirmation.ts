/** Watches of Pods and Leases normally agree within this time. */
const CONFIRMATION_MS = 4_000;

/** For views that update continuously: withholds a problem that needs confirmation until it has lasted for a while. */
export class Confirmation {
  #firstSeen = new Map<string, number>();

  /**
   * @param found - all current problems
   * @param keyOf - returns undefined for a problem that needs no confirmation
   */
  filter<One>(found: readonly One[], now: number, keyOf: (one: One) => string | undefined): One[] {
    const previous = this.#firstSeen;
    this.#firstSeen = new Map();
    return found.filter((one) => {
      const key = keyOf(one);
      if (key === undefined) return true;
      const since = previous.get(key) ?? now;
      this.#firstSeen.set(key, since);
      return now - since >= CONFIRMATION_MS;
    });
  }
}
