import { pause, type Clock } from '../util/clock.ts';

/**
 * A token bucket: allows `burst` calls at once, then `perSecond` calls per second, in call order. It protects the API
 * server when thousands of sessions die at once.
 */
export class RateLimiter {
  readonly #clock: Clock;
  readonly #burst: number;
  readonly #interval: number;
  /** The time at which the token bucket will be full again, on the monotonic clock. */
  #fullAt = 0;

  constructor(clock: Clock, limits: { burst: number; perSecond: number }) {
    this.#clock = clock;
    this.#burst = limits.burst;
    this.#interval = 1_000 / limits.perSecond;
  }

  /** Resolves when a token is available, or when the signal aborts. */
  async wait(signal: AbortSignal): Promise<void> {
    const now = this.#clock.now();
    this.#fullAt = Math.max(this.#fullAt, now) + this.#interval;
    const wait = this.#fullAt - now - this.#burst * this.#interval;
    if (wait > 0) await pause(this.#clock, wait, signal);
  }
}
