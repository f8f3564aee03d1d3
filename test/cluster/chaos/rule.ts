import type { Claim, ClaimChange } from './claims.ts';
import type { Violation } from './evidence.ts';
import type { Entry } from './history.ts';
import type { Wait } from './waits.ts';

/**
 * The effect of one history entry: which locks are acquired or given up, and which acquire call starts or completes.
 */
export interface Change extends ClaimChange {
  /** The call that the entry starts or completes. */
  readonly wait?: Wait | undefined;
}

/**
 * An invariant that every chaos run must satisfy. A rule receives all history entries in time order. A rule stores only
 * operations that are in progress, so its memory use does not grow during the run.
 */
export abstract class Rule {
  readonly violations: Violation[] = [];

  abstract see(entry: Entry, change: Change): void;

  /**
   * Runs the final checks after the last history entry.
   *
   * @param open - the holds that have not ended
   */
  finish(_open: readonly Claim[]): void {
    // Most rules have nothing left to check at the end.
  }

  protected violate(
    rule: Violation['rule'],
    lock: string,
    at: number | undefined,
    message: string,
  ): void {
    this.violations.push({ rule, lock, at, message });
  }
}

/** A map that creates missing values on demand. */
export class DefaultMap<Key, Value> extends Map<Key, Value> {
  readonly #make: () => Value;

  constructor(make: () => Value) {
    super();
    this.#make = make;
  }

  of(key: Key): Value {
    let value = this.get(key);
    if (value === undefined) this.set(key, (value = this.#make()));
    return value;
  }
}
