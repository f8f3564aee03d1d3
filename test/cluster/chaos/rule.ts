import type { Claim, ClaimChange } from './claims.ts';
import type { Violation } from './evidence.ts';
import type { Entry } from './history.ts';
import type { Wait } from './waits.ts';

/** What an entry tells. */
export interface Change extends ClaimChange {
  /** The call that begins to wait by it, or that it answers. */
  readonly wait?: Wait | undefined;
}

/**
 * Something that a run must never show. Is given all that was recorded in the order of time, and keeps only what is
 * under way: an hour takes no more memory than a minute.
 */
export abstract class Rule {
  readonly violations: Violation[] = [];

  abstract see(entry: Entry, change: Change): void;

  /** @param open - the claims that are open when all has been read */
  finish(_open: readonly Claim[]): void {
    // Most know everything when it happens.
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

/** A map that makes what is missing. */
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
