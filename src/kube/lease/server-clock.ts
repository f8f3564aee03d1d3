import type { ServerTime } from '../../protocol/expiry.ts';
import type { Clock } from '../../util/clock.ts';

/** The header `Date` has whole seconds. */
const RESOLUTION_MS = 1_000;
/** A slower response says little about the time. */
const SLOW_MS = 1_000;

/** Follows the API server's clock by the dates of its responses. The wall clock of this machine has no effect. */
export class ServerClock {
  readonly #clock: Clock;
  /** The bounds of the server's time minus the monotonic time. */
  #minOffset = -Infinity;
  #maxOffset = Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** @param sentAt - a monotonic time before the request was sent */
  onResponse(date: number, sentAt: number): void {
    const now = this.#clock.now();
    const min = date - now;
    const max = date + RESOLUTION_MS - sentAt;
    const isSlow = now - sentAt > SLOW_MS;
    if (isSlow && min <= this.#minOffset && this.#maxOffset <= max) return;
    this.#minOffset = min;
    this.#maxOffset = max;
  }

  now(): ServerTime {
    const now = this.#clock.now();
    return { earliest: now + this.#minOffset, latest: now + this.#maxOffset };
  }
}
