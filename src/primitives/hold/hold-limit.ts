import { AsyncResource } from 'node:async_hooks';
import type { Clock } from '../../util/clock.ts';
import { milliseconds, type Duration } from '../../util/duration.ts';
import { invalid, type LeaseholdError } from '../../util/errors.ts';

/** The option `atMost` of one hold. */
export class HoldLimit {
  /** On the clock of this process. */
  expiresAt = Infinity;
  /** The same moment in Unix time, for the metadata. */
  publishedExpiry: number | undefined;
  readonly #clock: Clock;
  #onExpiry: (() => void) | undefined;
  #cancelTimer: (() => void) | undefined;

  /** @param onExpiry - runs in the async context of this call */
  constructor(clock: Clock, onExpiry: () => void) {
    this.#clock = clock;
    // `AsyncResource.bind()` takes 20 times as long.
    const context = new AsyncResource('leasehold');
    this.#onExpiry = () => context.runInAsyncScope(onExpiry);
  }

  /** Reads the clock, because the timer may fire late. */
  get isReached(): boolean {
    return this.#clock.now() >= this.expiresAt;
  }

  set(atMostMs: number, publishedExpiry: number): void {
    this.#cancelTimer?.();
    this.expiresAt = this.#clock.now() + atMostMs;
    this.publishedExpiry = publishedExpiry;
    if (this.#onExpiry) this.#cancelTimer = this.#clock.schedule(atMostMs, this.#onExpiry);
  }

  /** Ends the timer, and frees the async context. */
  stop(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    this.#onExpiry = undefined;
  }
}

export function extensionOf(duration: Duration): number {
  const atMost = milliseconds(duration, 'the duration of extend()');
  if (atMost > 0) return atMost;
  throw invalid('the duration of extend() has to be longer than 0: to end the hold, release it');
}

export function noLimitError(name: string): LeaseholdError {
  return invalid(
    `lock ${name} has no limit to extend, and stays held while this process lives: remove extend(), or set the option atMost`,
  );
}
