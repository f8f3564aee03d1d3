import { Violation } from './violation.ts';

interface Tries {
  /** Number of the last try. */
  number: number;
  by: string;
  /** Undefined while the run is in progress, or if its end may not have been stored. */
  end: 'done' | 'failed' | undefined;
}

/**
 * Checks the ticks of one schedule. Each tick starts once, apart from allowed retries, and none is skipped while no
 * faults are injected. Runs outside of the schedule start only after a trigger.
 */
export class Ticks {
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

  /** Records a manual trigger of the job, which may have no effect. */
  recordTrigger(): void {
    this.#triggers += 1;
  }

  /**
   * The work of a tick begins.
   *
   * @throws Violation `tick-twice`, `tick-unasked`
   */
  begin(tick: number, who: string, number: number): void {
    const before = this.#begun.get(tick);
    if (before && (number <= before.number || before.end === 'done')) {
      this.#violate('tick-twice', tick, `by ${who} after ${before.by}`);
    }
    if (number > 1 + this.#retries) {
      this.#violate('tick-twice', tick, `by ${who} as try ${String(number)}`);
    }
    if (tick < this.#last) this.#violate('tick-twice', tick, `by ${who} after a later one`);
    if (!before && tick % this.#every !== 0) {
      this.#triggeredRuns += 1;
      if (this.#triggeredRuns > this.#triggers) this.#violate('tick-unasked', tick, `by ${who}`);
    }
    this.#begun.set(tick, { number, by: who, end: undefined });
    this.#last = tick;
  }

  /** Records the end of a run in a fault-free period, in which the end is certain to be stored. */
  end(tick: number, end: 'done' | 'failed'): void {
    const tries = this.#begun.get(tick);
    if (tries) tries.end = end;
  }

  /**
   * Checks a period without injected faults, in which only the work itself may have failed.
   *
   * @throws Violation `tick-missed`, `tick-given-up`
   */
  checkCalm(from: number, to: number): void {
    const first = Math.ceil(from / this.#every) * this.#every;
    for (let tick = first; tick <= to; tick += this.#every) {
      const tries = this.#begun.get(tick);
      if (!tries) this.#violate('tick-missed', tick, 'by nobody');
      // Require only the first retry: the tick may have no time left for later ones.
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
