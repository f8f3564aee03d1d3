import type { Clock } from '../../util/clock.ts';
import type { Hold } from '../../primitives/hold/hold.ts';

interface GracePeriod {
  readonly ended: Promise<void>;
  readonly end: () => void;
}

/**
 * Delays the release of a lock that this process has lost. The lock server may still consider the lock held. The delay
 * (grace period) gives the aborted work time to stop before another process gets the lock. The grace period ends when
 * the `run()` callback has finished, or when the server could have expired the lock anyway.
 */
export class GracePeriods {
  readonly #clock: Clock;
  readonly #periods = new Map<Hold, GracePeriod>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Starts the grace period of a lock that this process has lost.
   *
   * @param deadline - the earliest time at which a server may expire the hold, by the clock of this process
   * @param onEnd - releases the lock at the server
   */
  start(hold: Hold, deadline: number, onEnd: () => void): void {
    const { promise: ended, resolve }: PromiseWithResolvers<void> = Promise.withResolvers();
    const end = (): void => {
      cancelTimer();
      this.#periods.delete(hold);
      onEnd();
      resolve();
    };
    const cancelTimer = this.#clock.schedule(Math.max(0, deadline - this.#clock.now()), end);
    this.#periods.set(hold, { ended, end });
  }

  /**
   * Ends the grace period of this lost lock early, which releases the lock at the server. Does nothing if the lock has
   * no grace period.
   */
  end(hold: Hold): void {
    this.#periods.get(hold)?.end();
  }

  /** Ends the grace periods of all lost locks for which `matches` returns true. */
  endWhere(matches: (hold: Hold) => boolean): void {
    for (const hold of [...this.#periods.keys()]) if (matches(hold)) this.end(hold);
  }

  /** Resolves when all current grace periods have ended. */
  async ended(): Promise<void> {
    await Promise.all([...this.#periods.values()].map(({ ended }) => ended));
  }
}
