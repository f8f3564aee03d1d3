export class Violation extends Error {
  override readonly name = 'Violation';
}

/** Tolerates breaches of an invariant for a limited time. */
export class Tolerance {
  readonly #limitMs: number;
  #since = new Map<string, number>();

  constructor(limitMs: number) {
    this.#limitMs = limitMs;
  }

  /** @param breaches - a description of each current breach */
  check(breaches: readonly string[], now: number): void {
    this.#since = new Map(breaches.map((breach) => [breach, this.#since.get(breach) ?? now]));
    for (const [breach, since] of this.#since) {
      if (now - since > this.#limitMs) throw new Violation(breach);
    }
  }
}
