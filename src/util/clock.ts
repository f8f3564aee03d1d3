import { addSharedListener, removeSharedListener } from './abort-listeners.ts';

/** The source of time and timers. The clock is injected, so that tests can run the same code in virtual time. */
export interface Clock {
  /** Milliseconds on a monotonic clock. The clock keeps counting while the machine is suspended. */
  now(): number;
  /** Milliseconds since the epoch, for human-readable timestamps. This clock may jump. */
  wall(): number;
  /** Calls `task` after `delay` milliseconds. The returned function cancels it. With `unref`, the process may exit before. */
  schedule(delay: number, task: () => void, options?: { readonly unref: boolean }): () => void;
  /**
   * Only for the clock of a user's test: resolves when nothing advances it, so that `close()` does not wait forever.
   *
   * @internal
   */
  readonly untilStopped?: () => Promise<void>;
  /**
   * Runs `task` synchronously, in the same async context as the callbacks of `schedule()`. Without this function, a
   * background task runs in the caller's context.
   *
   * @internal
   */
  readonly background?: <T>(task: () => T) => T;
}

/**
 * Starts background work, such as renewals, in the async context of `connect()`. Otherwise the renewals would inherit
 * the context of the application request that took the first lock. They would then appear in that request's trace, and
 * keep the request's data in memory.
 */
export function inBackground<T>({ background }: Clock, task: () => T): T {
  return background ? background(task) : task();
}

/** Returns a random number from 0 (included) to 1 (excluded). */
export type Random = () => number;

/** Resolves after `delay` milliseconds, or as soon as `signal` aborts. Check the signal afterwards. */
export function pause(clock: Clock, delay: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal?.aborted) {
      resolve();
      return;
    }
    const done = (): void => {
      cancel();
      removeSharedListener(signal, done);
      resolve();
    };
    const cancel = clock.schedule(delay, done);
    addSharedListener(signal, done);
  });
}
