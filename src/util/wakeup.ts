import type { Clock } from './clock.ts';

/** Lets a loop sleep until it is notified of a change. */
export class Wakeup {
  #pending = false;
  #resolve: (() => void) | undefined;

  readonly wake = (): void => {
    this.#pending = true;
    this.#resolve?.();
  };

  /** Resolves at the next `wake()` call, or immediately if `wake()` was called since the previous `wait()`. */
  async wait(): Promise<void> {
    if (!this.#pending) await new Promise<void>((resolve) => (this.#resolve = resolve));
    this.#resolve = undefined;
    this.#pending = false;
  }

  /** Like {@link wait}, but resolves after `delay` milliseconds at the latest. */
  async sleep(clock: Clock, delay: number): Promise<void> {
    const cancel = delay < Infinity ? clock.schedule(Math.max(0, delay), this.wake) : undefined;
    await this.wait();
    cancel?.();
  }
}
