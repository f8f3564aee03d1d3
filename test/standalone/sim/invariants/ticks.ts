import { Violation } from './violation.ts';

interface Tries {
  /** The number of the latest attempt to run this tick, starting at 1. */
  number: number;
  by: string;
  /**
   * The result of the latest attempt. Undefined while the attempt is running, or if a fault may have prevented storing
   * the result.
   */
  end: 'done' | 'failed' | undefined;
}

/**
 * Checks the ticks (scheduled times) of one job. The job starts once per tick, except for allowed retries. No tick is
 * skipped while no faults are injected. Any additional run requires a manual trigger.
 */
export class TickChecker {
  readonly #name: string;
  /** The interval in ms. */
  readonly #every: number;
  readonly #retries: number;
  readonly #begun = new Map<number, Tries>();
  #last = -Infinity;
  #triggers = 0;
  #triggeredRuns = 0;

  constructor(name: string, every: number, retries = 0) {
    this.#name = name;
    this.#every = every;
    this.#retries = retries;
  }

  /** Records that the job was triggered manually. A trigger does not always start a run. */
  recordTrigger(): void {
    this.#triggers += 1;
  }

  /**
   * Records that the job starts to run for a tick. `number` counts the attempts for this tick, starting at 1.
   *
   * @throws Violation `tick-twice`, `tick-unasked`
   */
  begin(tick: number, who: string, number: number): void {
    const before = this.#begun.get(tick);
    if (before && (number <= before.number || before.end === 'done')) {
      this.#violate('tick-twice', tick, `by ${who} after ${before.by}`);
    }
    if (number > 1 + this.#retries) {
      this.#violate('tick-twice', tick, `by ${who} as try ${number}`);
    }
    if (tick < this.#last) this.#violate('tick-twice', tick, `by ${who} after a later one`);
    if (!before && tick % this.#every !== 0) {
      this.#triggeredRuns += 1;
      if (this.#triggeredRuns > this.#triggers) this.#violate('tick-unasked', tick, `by ${who}`);
    }
    this.#begun.set(tick, { number, by: who, end: undefined });
    this.#last = tick;
  }

  /**
   * Records the result of a run. Call this method only while no faults are injected, because a fault could prevent
   * storing the result in the Lease.
   */
  end(tick: number, end: 'done' | 'failed'): void {
    const tries = this.#begun.get(tick);
    if (tries) tries.end = end;
  }

  /**
   * Checks that every tick in a fault-free period has run. If retries are enabled, also checks that failed runs were
   * retried.
   *
   * @throws Violation `tick-missed`, `tick-given-up`
   */
  checkFaultFreePeriod(from: number, to: number): void {
    const first = Math.ceil(from / this.#every) * this.#every;
    for (let tick = first; tick <= to; tick += this.#every) {
      const tries = this.#begun.get(tick);
      if (!tries) this.#violate('tick-missed', tick, 'by nobody');
      // Require only the first retry. The next tick may be due before further retries can start.
      if (tries.end === 'failed' && tries.number === 1 && this.#retries > 0) {
        this.#violate('tick-given-up', tick, `by ${tries.by}`);
      }
    }
  }

  #violate(
    invariant: 'tick-twice' | 'tick-missed' | 'tick-unasked' | 'tick-given-up',
    tick: number,
    how: string,
  ): never {
    throw new Violation(invariant, `${this.#name}: ${new Date(tick).toISOString()} ${how}`);
  }
}
