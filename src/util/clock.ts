/** The source of time and timers. It is injected, so that tests can run the same code in virtual time. */
export interface Clock {
  /** Milliseconds on a clock that never goes back and that includes the time while the machine was suspended. */
  now(): number;
  /** Milliseconds since the epoch, for human-readable timestamps. This clock may jump. */
  wall(): number;
  /** Calls `task` after `delay` milliseconds. The returned function cancels it. */
  schedule(delay: number, task: () => void): () => void;
  /**
   * Runs `task` synchronously, in the same async context as the callbacks of `schedule()`. If this is not set,
   * background tasks run in their caller's context.
   *
   * @internal
   */
  readonly background?: <T>(task: () => T) => T;
}

/**
 * Starts background work, such as renewals, in the async context of `connect()` instead of the caller's. Otherwise all
 * renewals would belong to the trace of the application request that took the first lock, and would keep that request's
 * data in memory.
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
      signal?.removeEventListener('abort', done);
      resolve();
    };
    const cancel = clock.schedule(delay, done);
    signal?.addEventListener('abort', done, { once: true });
  });
}
