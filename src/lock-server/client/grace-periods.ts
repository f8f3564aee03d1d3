import type { Clock } from '../../util/clock.ts';
import type { Hold } from '../../primitives/lock/held.ts';

interface GracePeriod {
  readonly ended: Promise<void>;
  readonly end: () => void;
}

/**
 * The holds that this process has lost, and that a lock server may still count. The client does not free such a hold
 * while the work under it may be stopping: until its `run` has ended, or until a server could have expired it anyway.
 */
export class GracePeriods {
  readonly #clock: Clock;
  readonly #periods = new Map<Hold, GracePeriod>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Starts the grace period of a lost hold.
   *
   * @param deadline - the earliest time at which a server may expire the hold, by the clock of this process
   * @param onEnd - frees the hold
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

  /** Ends the grace period of a hold early, if it has one. */
  end(hold: Hold): void {
    this.#periods.get(hold)?.end();
  }

  /** Ends the grace periods of the matching holds early. */
  endWhere(matches: (hold: Hold) => boolean): void {
    for (const hold of [...this.#periods.keys()]) if (matches(hold)) this.end(hold);
  }

  /** Resolves when all current grace periods have ended. */
  async ended(): Promise<void> {
    await Promise.all([...this.#periods.values()].map(({ ended }) => ended));
  }
}
