import { retryAfterOfError } from '../../../kube/status-error.ts';
import { linked, UNWANTED } from '../../../util/abort.ts';
import { ExponentialBackoff } from '../../../util/backoff.ts';
import { pause } from '../../../util/clock.ts';
import type { LockContext } from '../context.ts';

/** A failed try sends up to twice the requests of a waiter's retry, so its longest backoff is twice as long. */
const BACKOFF = { initialMs: 250, maxMs: 4_000, jitter: [0.75, 1.25] } as const;

/**
 * Spaces the retries of the calls that have failed on the same locks. They take turns, and so send no more requests
 * than the callers of a `Cohort`, who share one acquisition.
 */
export class RetryQueue {
  readonly #context: LockContext;
  readonly #closing: AbortSignal;
  readonly #onEmpty: () => void;
  readonly #backoff: ExponentialBackoff;
  #recovered = new AbortController();
  #lastTurnAt = -Infinity;
  #calls = 0;

  constructor(context: LockContext, closing: AbortSignal, onEmpty: () => void) {
    this.#context = context;
    this.#closing = closing;
    this.#onEmpty = onEmpty;
    this.#backoff = new ExponentialBackoff(BACKOFF, context.deps.random);
  }

  join(): void {
    this.#calls += 1;
  }

  leave(): void {
    this.#calls -= 1;
    if (this.#calls === 0) this.#onEmpty();
  }

  /**
   * Waits until the call may try again, or the client closes. Resolves with false if the deadline comes first.
   *
   * @param deadline - a monotonic time
   */
  async waitForTurn(error: unknown, deadline: number): Promise<boolean> {
    const { clock } = this.#context.deps;
    const turnAt = this.#nextTurnAt(error, deadline);
    const { signal, unlink } = linked([this.#closing, this.#recovered.signal]);
    await pause(clock, Math.max(0, Math.min(turnAt, deadline) - clock.now()), signal);
    unlink();
    return turnAt < deadline || signal.aborted;
  }

  /** Lets all calls try again, because one of them has got a response. */
  reset(): void {
    this.#backoff.reset();
    this.#lastTurnAt = -Infinity;
    this.#recovered.abort(UNWANTED);
    this.#recovered = new AbortController();
  }

  #nextTurnAt(error: unknown, deadline: number): number {
    const { api, deps } = this.#context;
    const now = deps.clock.now();
    // An open circuit holds the request back, and sends it as soon as the API server responds.
    if (api.outage()) return now + BACKOFF.initialMs;
    const delayMs = Math.max(retryAfterOfError(error), this.#backoff.next());
    const turnAt = Math.max(now, this.#lastTurnAt) + delayMs;
    // An unused turn would delay later calls, which then could miss the end of the outage.
    if (turnAt < deadline) this.#lastTurnAt = turnAt;
    return turnAt;
  }
}
