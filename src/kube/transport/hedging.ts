import { noResponse, type Outcome, type Unknown } from '../outcome.ts';
import { MAX_SOCKETS } from './sockets.ts';
import type { KubeRequest } from './requests.ts';

/** A full budget pays for a hedge on each connection. */
const MAX_TOKENS = MAX_SOCKETS.requests;
const TOKENS_PER_RESPONSE = 0.1;

/** Marks a request that may be sent twice. */
export interface HedgeOptions {
  /** Called before the hedge is sent. A write without a `resourceVersion` may then take effect twice. */
  readonly onHedge?: () => void;
  /** Called if the request is overdue and gets no hedge, because a probe has failed too. */
  readonly onOutage?: (cause: Unknown) => void;
}

/** The limits of a request for which a duplicate is harmless, such as a compare-and-swap. */
export const HEDGED = { hedging: {} } as const;

/** @param onOvertaken - called while the request is overdue, whenever a later request gets a response */
type Send = <T>(request: KubeRequest, onOvertaken?: () => void) => Promise<Outcome<T>>;

/**
 * Sends a request a second time if it seems lost. The first request stays open, because it may only be slow. As in
 * gRPC's retry throttling, a token bucket limits the needless hedges to a tenth of the responses. Probes and
 * renewals hedge by themselves and need no token, because their rate does not grow with the calls.
 */
export class Hedger {
  readonly #send: Send;
  #tokens = MAX_TOKENS;

  constructor(send: Send) {
    this.#send = send;
  }

  onResponse(): void {
    this.#deposit(TOKENS_PER_RESPONSE);
  }

  request<T>(request: KubeRequest, { onHedge }: HedgeOptions): Promise<Outcome<T>> {
    const { promise, resolve, reject } = Promise.withResolvers<Outcome<T>>();
    const open = new AbortController();
    const cancel = (): void => open.abort();
    if (request.signal?.aborted) cancel();
    request.signal?.addEventListener('abort', cancel);
    let isHedged = false;
    let isSettled = false;
    let earlier: Outcome<T> | undefined;

    const onOutcome = (outcome: Outcome<T>, isHedge: boolean): void => {
      if (isSettled) return;
      const isOtherOpen = isHedged && !earlier;
      const result = isOtherOpen ? earlyResult(request, outcome) : finalResult(outcome, earlier);
      earlier = outcome;
      if (!result) return;
      isSettled = true;
      request.signal?.removeEventListener('abort', cancel);
      if (isOtherOpen) cancel();
      // A hedge that wins has replaced a request, and so has not added to the load.
      if (isOtherOpen && isHedge) this.#deposit(1);
      resolve(result);
    };
    const onOvertaken = (): void => {
      if (request.queueSignal?.aborted) {
        // Nobody waits for the outcome, but others may wait for the connection.
        if (request.lane === undefined) cancel();
      } else if (!isHedged && !open.signal.aborted && this.#tokens >= 1) {
        this.#tokens -= 1;
        isHedged = true;
        onHedge?.();
        // The pool of the first request may be full of lost requests. This lane uses the connection of the probe.
        const hedge = { ...request, signal: open.signal, lane: 'urgent' } as const;
        this.#send<T>(hedge).then((outcome) => onOutcome(outcome, true), reject);
      }
    };
    const first = { ...request, signal: open.signal };
    this.#send<T>(first, onOvertaken).then((outcome) => onOutcome(outcome, false), reject);
    return promise;
  }

  #deposit(tokens: number): void {
    this.#tokens = Math.min(MAX_TOKENS, this.#tokens + tokens);
  }
}

/** Returns the result while the other request is still open, or undefined to wait for that request. */
function earlyResult<T>({ method }: KubeRequest, outcome: Outcome<T>): Outcome<T> | undefined {
  if (outcome.kind === 'done') return outcome;
  if (outcome.kind === 'unknown' || ![404, 409, 422].includes(outcome.status)) return undefined;
  // The other write may be the reason for this failed precondition. The caller finds out by a read.
  return method === 'GET' ? outcome : noResponse(new Error('the response is overdue'));
}

/** A write has failed only if neither of its requests can have taken effect. */
function finalResult<T>(outcome: Outcome<T>, earlier: Outcome<T> | undefined): Outcome<T> {
  return outcome.kind !== 'done' && earlier?.kind === 'unknown' && earlier.sent ? earlier : outcome;
}
