import type { Clock } from '../../util/clock.ts';

/** The server's time is in whole seconds, and the clocks of API servers differ a little. */
const TOLERANCE_MS = 2_000;
const WHOLE_SECOND_MS = 1_000;

/**
 * The clock of schedules. It is the clock of this machine if that agrees with the API server's within two seconds, and
 * the API server's clock otherwise. So a machine whose clock is wrong or changes runs no job too early, and does not
 * keep others from running it.
 */
export class JobClock {
  readonly #clock: Clock;
  #offset = 0;
  /** The wall clock minus the monotonic clock, at the last response from the API server. */
  #wallOffset: number | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Milliseconds since the epoch. */
  now(): number {
    const wall = this.#clock.wall();
    return wall + this.#offset - this.#jump(wall);
  }

  /**
   * Whether the machine's wall clock has jumped since the last response from the API server. The new time is not used
   * yet, but it may be correct: after a virtual machine was paused, only the jump shows how much time has passed.
   */
  get hasJumped(): boolean {
    return this.#jump(this.#clock.wall()) !== 0;
  }

  /**
   * Updates the offset from the server time in a response.
   *
   * @param sentAt - when the request was sent, on the monotonic clock
   */
  sync(serverTime: number | undefined, sentAt: number): void {
    if (serverTime === undefined) return;
    const before = this.#clock.now();
    const wall = this.#clock.wall();
    const now = this.#clock.now();
    // The process was paused between these clock readings, so they cannot be compared.
    if (now - before > TOLERANCE_MS) return;
    const ahead = serverTime - wall;
    const behind = serverTime + WHOLE_SECOND_MS - (wall - (now - sentAt));
    // The response may have been slow, so it only bounds the offset to a range. Keep the previous offset if it is in
    // that range. Otherwise each response would set the clock back to the start of the server's second.
    const isWrong = ahead > TOLERANCE_MS || behind < -TOLERANCE_MS;
    this.#offset = isWrong ? Math.min(behind, Math.max(ahead, this.now() - wall)) : 0;
    this.#wallOffset = wall - now;
  }

  /** How far the wall clock has jumped since the last response, or 0 if that is within the tolerance. */
  #jump(wall: number): number {
    const lead = wall - this.#clock.now();
    const step = lead - (this.#wallOffset ?? lead);
    return Math.abs(step) > TOLERANCE_MS ? step : 0;
  }
}
