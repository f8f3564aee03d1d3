import type { Clock } from '../../util/clock.ts';

/**
 * The tolerated difference between the local clock and the API server's clock. The server reports only whole seconds,
 * and the clocks of different API servers differ a little.
 */
const TOLERANCE_MS = 2_000;
const WHOLE_SECOND_MS = 1_000;

/**
 * The clock for scheduled jobs. It uses local time, unless local time differs from the API server's time by more than
 * two seconds. In that case it uses the API server's time. So a machine with a wrong clock cannot run a job too early,
 * which would make other processes skip that run.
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
   * Whether the local wall clock has jumped since the last response from the API server. `now()` ignores a jump until
   * the next response. But the new time may be correct, for example after a virtual machine was paused. So after a
   * jump, the caller should send a request to get the server's time.
   */
  get hasJumped(): boolean {
    return this.#jump(this.#clock.wall()) !== 0;
  }

  /** Whether this clock follows the API server. One of the two clocks is then wrong, and may be corrected at any time. */
  get hasOffset(): boolean {
    return this.#offset !== 0;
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
    // Skip the update if the process was paused between these clock readings, because they no longer describe the same
    // moment.
    if (now - before > TOLERANCE_MS) return;
    const ahead = serverTime - wall;
    const behind = serverTime + WHOLE_SECOND_MS - (wall - (now - sentAt));
    // The server's time is truncated to seconds, and the response may have been slow. So the exact offset from the
    // server's clock is unknown: it lies between `ahead` and `behind`. Keep the previous offset if it is in that range.
    // Otherwise each response could set this clock back by up to a second.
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
