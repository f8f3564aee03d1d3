import type { RequestLimits } from '../../kube/lease/lease-api.ts';
import { isConflict, isMissing, type LeaseOutcome } from '../../kube/outcome.ts';
import type { Attempt, LockContext } from './context.ts';

/** A write without a response is hedged after this time, because it may have been lost as an outage ended. */
export const HEDGE_AFTER_MS = 2_000;

/** How long a write may go without a response. It grows with the latency of the API server, but not with the TTL. */
export function overdueMs({ session }: Attempt, minMs = HEDGE_AFTER_MS): number {
  return Math.max(minMs, 2 * session.latencyMs);
}

/**
 * A write that adds an attempt's entry to a lock. If it is overdue, it is sent once more. The first request may only be
 * slow, so it stays open until nobody has waited for it for the same time. A lost one then frees its connection.
 */
export class HedgedWrite {
  readonly #context: LockContext;
  readonly #attempt: Attempt;
  readonly #signal: AbortSignal | undefined;
  readonly #result = Promise.withResolvers<LeaseOutcome>();
  readonly #first = new AbortController();
  #isAwaited = true;
  #hedge: { readonly abort: AbortController; readonly outcome: Promise<LeaseOutcome> } | undefined;
  #cancelTimer: () => void;

  /** @param signal - aborts when the caller gives up */
  constructor(
    context: LockContext,
    attempt: Attempt,
    signal: AbortSignal | undefined,
    send: (limits: RequestLimits) => Promise<LeaseOutcome>,
  ) {
    this.#context = context;
    this.#attempt = attempt;
    this.#signal = signal;
    this.#cancelTimer = context.deps.clock.schedule(overdueMs(attempt), () => {
      // In an outage the first request may be unsent, and both would be sent afterwards.
      if (context.api.outage()) return;
      const abort = new AbortController();
      this.#hedge = { abort, outcome: send({ signal: abort.signal, isRetriedByCaller: true }) };
      this.#hedge.outcome.then((outcome) => {
        if (isConclusive(outcome)) this.#result.resolve(outcome);
      }, this.#result.reject);
    });
    signal?.addEventListener('abort', this.#stopWaiting);
    if (signal?.aborted) this.#stopWaiting();
    send({ signal: this.#first.signal, queueSignal: signal }).then((outcome) => {
      this.#isAwaited = false;
      this.#cancelTimer();
      this.#result.resolve(outcome);
    }, this.#result.reject);
  }

  get response(): Promise<LeaseOutcome> {
    return this.#result.promise;
  }

  /** Call this when the outcome is known. Resolves with whether a duplicate of the write may still take effect. */
  async end(): Promise<boolean> {
    this.#stopWaiting();
    if (!this.#hedge) return false;
    const outcome = await this.#hedge.outcome;
    return outcome.kind === 'unknown' ? outcome.sent : isConclusive(outcome);
  }

  readonly #stopWaiting = (): void => {
    this.#signal?.removeEventListener('abort', this.#stopWaiting);
    this.#hedge?.abort.abort();
    if (!this.#isAwaited) return;
    this.#isAwaited = false;
    this.#cancelTimer();
    const { clock } = this.#context.deps;
    this.#cancelTimer = clock.schedule(overdueMs(this.#attempt), () => this.#first.abort());
  };
}

/** Whether the outcome shows the state of the Lease. After any other, such as a 429, the first request may succeed. */
function isConclusive(outcome: LeaseOutcome): boolean {
  return outcome.kind === 'done' || isConflict(outcome) || isMissing(outcome);
}
