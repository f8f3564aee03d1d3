import type { Clock } from '../../util/clock.ts';

/**
 * Limits how many callers run at a time, in the order of their calls. A waiting request takes less memory here than as a
 * request of Node.
 */
export class Turns {
  #free: number;
  readonly #clock: Clock;
  readonly #waiting = new Set<() => void>();

  constructor(most: number, clock: Clock) {
    this.#free = most;
    this.#clock = clock;
  }

  /**
   * Waits for a turn. Call {@link end} after it.
   *
   * @param patience - milliseconds
   * @returns false if there was no turn in time, or before `signal` aborted
   */
  take(patience: number, signal: AbortSignal | undefined): boolean | Promise<boolean> {
    if (this.#free > 0) {
      this.#free -= 1;
      return true;
    }
    return new Promise((resolve) => {
      const settle = (came: boolean): void => {
        cancelTimer();
        signal?.removeEventListener('abort', giveUp);
        this.#waiting.delete(enter);
        resolve(came);
      };
      const enter = (): void => settle(true);
      const giveUp = (): void => settle(false);
      const cancelTimer = this.#clock.schedule(patience, giveUp);
      signal?.addEventListener('abort', giveUp, { once: true });
      this.#waiting.add(enter);
    });
  }

  end(): void {
    const [next] = this.#waiting;
    if (next) next();
    else this.#free += 1;
  }
}
