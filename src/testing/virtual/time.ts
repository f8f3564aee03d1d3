import { setImmediate } from 'node:timers';

/** Thrown if a condition is not met before its timeout in virtual time. */
export class NotInTime extends Error {
  override readonly name = 'NotInTime';
  /** A description of the condition. */
  readonly what: string;

  constructor(what: string, timeoutMs: number) {
    super(`${what}: condition not met within ${timeoutMs} ms of virtual time`);
    this.what = what;
  }
}

/**
 * A virtual clock with timers. Time advances only on request, and only after all work at the current time has finished.
 */
export class VirtualTime {
  /** The pending timers, in reverse firing order. Timers with the same due time fire in creation order. */
  readonly #timers: Timer[] = [];
  readonly #afterStep: (() => void)[] = [];
  readonly #drain: () => Promise<void>;
  /** The calls that are advancing time. */
  readonly #advances = new Set<Promise<void>>();
  #now = 1_000_000;
  #stepsWithoutProgress = 0;

  /**
   * @param drain - waits until all pending asynchronous work is done; the default waits for one turn of the event loop
   */
  constructor(drain = nextEventLoopTurn) {
    this.#drain = drain;
  }

  get now(): number {
    return this.#now;
  }

  /** Calls `task` once after `delay` milliseconds, unless the returned function is called first. */
  schedule(delay: number, task: () => void): () => void {
    const timer: Timer = { at: this.#now + Math.max(0, delay), task };
    this.#timers.splice(this.#indexOf(timer.at), 0, timer);
    return () => {
      const index = this.#timers.indexOf(timer, this.#indexOf(timer.at));
      if (index !== -1) this.#timers.splice(index, 1);
    };
  }

  /** The index of the first timer that is due at `at` or earlier. */
  #indexOf(at: number): number {
    let low = 0;
    let high = this.#timers.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#timers[middle]?.at ?? at) > at) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /**
   * Calls `check` after each timer has fired. If `check` throws, the call that is advancing time fails with the same
   * error.
   */
  afterStep(check: () => void): void {
    this.#afterStep.push(check);
  }

  advance(delay: number): Promise<void> {
    const until = this.#now + delay;
    return this.#advancing(async () => {
      while (await this.#step(until));
      this.#now = Math.max(this.#now, until);
    });
  }

  /** Advances time until `holds` returns `true`. Fails if that takes more than `timeoutMs`. */
  runUntil(holds: () => boolean, timeoutMs: number, what = 'condition'): Promise<void> {
    const until = this.#now + timeoutMs;
    return this.#advancing(async () => {
      while (!holds()) {
        if (!(await this.#step(until))) {
          throw new NotInTime(what, timeoutMs);
        }
      }
    });
  }

  /** Resolves when no call advances time, and none follows directly on the last one. */
  async untilStopped(): Promise<void> {
    do {
      await Promise.allSettled(this.#advances);
      await this.#drain();
    } while (this.#advances.size > 0);
  }

  /** Advances time until the promise is settled. */
  async settled<T>(promise: Promise<T>, timeoutMs = 600_000): Promise<T> {
    let isSettled = false;
    const finish = (): void => void (isSettled = true);
    promise.then(finish, finish);
    await this.runUntil(() => isSettled, timeoutMs, 'promise settled');
    return promise;
  }

  async #advancing(steps: () => Promise<void>): Promise<void> {
    const advance = this.#drain().then(steps);
    this.#advances.add(advance);
    await advance.finally(() => this.#advances.delete(advance));
  }

  async #step(until: number): Promise<boolean> {
    const timer = this.#timers.at(-1);
    if (!timer || timer.at > until) return false;
    this.#timers.pop();
    this.#stepsWithoutProgress = timer.at > this.#now ? 0 : this.#stepsWithoutProgress + 1;
    if (this.#stepsWithoutProgress > 20_000)
      throw new Error(
        'virtual time stands still: 20,000 timers fired without advancing the clock, probably in an endless loop',
      );
    this.#now = timer.at;
    timer.task();
    await this.#drain();
    for (const check of this.#afterStep) check();
    return true;
  }
}

/** Saves the real `setImmediate`, because a test may replace the global with a fake. */
const immediate = setImmediate;

/** Waits until all pending microtasks have run. Node always runs microtasks before a `setImmediate()` callback. */
function nextEventLoopTurn(): Promise<void> {
  return new Promise((resolve) => immediate(resolve));
}

interface Timer {
  readonly at: number;
  readonly task: () => void;
}
