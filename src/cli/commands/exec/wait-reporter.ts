import type { WaitCause } from '../../../primitives/lock/wait-cause.ts';
import type { Clock } from '../../../util/clock.ts';
import type { Message } from '../../../util/message.ts';

const POLL_MS = 5_000;
const MIN_INTERVAL_MS = 60_000;

/**
 * Reports the cause of a long wait, and each change of it, but at most once a minute. It polls the client's cache,
 * because no event tells a waiter of a new holder.
 */
export class WaitReporter {
  readonly #clock: Clock;
  readonly #cause: () => WaitCause | undefined;
  readonly #report: (message: Message) => void;
  #reportedKey: string | undefined;
  #isMuted = false;
  #cancel: () => void;

  constructor(
    clock: Clock,
    cause: () => WaitCause | undefined,
    report: (message: Message) => void,
  ) {
    this.#clock = clock;
    this.#cause = cause;
    this.#report = report;
    this.#cancel = clock.schedule(POLL_MS, () => this.#poll());
  }

  /** Polls at once, unless the last report is too recent. */
  check(): void {
    if (this.#isMuted) return;
    this.#cancel();
    this.#poll();
  }

  stop(): void {
    this.#isMuted = true;
    this.#cancel();
  }

  #poll(): void {
    const cause = this.#cause();
    this.#isMuted = false;
    if (cause && cause.key !== this.#reportedKey) {
      this.#reportedKey = cause.key;
      this.#isMuted = true;
      this.#report(cause.whileWaiting);
    }
    const delay = this.#isMuted ? MIN_INTERVAL_MS : POLL_MS;
    this.#cancel = this.#clock.schedule(delay, () => this.#poll());
  }
}
