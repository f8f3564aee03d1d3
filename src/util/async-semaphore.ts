import type { Clock } from './clock.ts';
import { addSharedListener, removeSharedListener } from './abort-listeners.ts';

/** A FIFO semaphore within this process. */
export class AsyncSemaphore {
  #free: number;
  readonly #clock: Clock;
  readonly #waiting = new Set<() => void>();

  constructor(permits: number, clock: Clock) {
    this.#free = permits;
    this.#clock = clock;
  }

  /**
   * Acquires a permit. Call {@link release} afterwards.
   *
   * @param timeoutMs - the maximum time to wait
   * @returns false if the timeout passed or `signal` aborted first
   */
  acquire(timeoutMs: number, signal: AbortSignal | undefined): boolean | Promise<boolean> {
    if (this.#free > 0) {
      this.#free -= 1;
      return true;
    }
    if (signal?.aborted) return false;
    return new Promise((resolve) => {
      const settle = (acquired: boolean): void => {
        cancelTimer();
        removeSharedListener(signal, giveUp);
        this.#waiting.delete(enter);
        resolve(acquired);
      };
      const enter = (): void => settle(true);
      const giveUp = (): void => settle(false);
      const cancelTimer = this.#clock.schedule(timeoutMs, giveUp);
      addSharedListener(signal, giveUp);
      this.#waiting.add(enter);
    });
  }

  release(): void {
    const [next] = this.#waiting;
    if (next) next();
    else this.#free += 1;
  }
}
