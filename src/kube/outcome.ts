import type { Lease } from '../protocol/lease.ts';

/**
 * The outcome of a request. A write without a response is `unknown`, not failed, because it may still take effect at
 * any later time.
 */
export type Outcome<T> = Done<T> | Failure;

export type Failure = Refused | Unknown;

export interface Done<T> {
  readonly kind: 'done';
  readonly body: T;
  /** The HTTP status; absent if the outcome does not come from exactly one response. */
  readonly status?: number;
  /** The server's time from the `Date` header, in milliseconds since the epoch. */
  readonly serverTime: number | undefined;
}

/** The server has rejected the request (4xx), so it had no effect. */
export interface Refused {
  readonly kind: 'refused';
  readonly status: number;
  /** Kubernetes' reason, such as `Conflict` or `AlreadyExists`; empty if there is none. */
  readonly reason: string;
  readonly message: string;
  readonly causes: readonly { readonly reason?: string; readonly field?: string }[];
  /** The `Retry-After` header, in milliseconds. */
  readonly retryAfter: number | undefined;
  /**
   * Set on a 403 that may be transient, because the client had the permission before or the API server has just
   * started.
   */
  readonly mayPass?: true;
  /** Set on a 403 if there is another remedy than to grant the permission. */
  readonly advice?: string;
}

/** There was no response, or a response (such as 5xx) that does not show whether the request took effect. */
export interface Unknown {
  readonly kind: 'unknown';
  /** Whether the request may have reached the server. If false, it certainly had no effect. */
  readonly sent: boolean;
  /** The HTTP status; absent if there was no response. */
  readonly status?: number;
  /** The body of a 500 response that is not a `Status` object, such as that of `/readyz`. */
  readonly text?: string;
  /** Set if the request never left the queue of this process, which is no evidence against the server. */
  readonly isOverloaded?: true;
  readonly error: unknown;
  readonly retryAfter: number | undefined;
}

/** @param sent - whether the request may have reached the server */
export function noResponse(error: unknown, sent = true): Unknown {
  return { kind: 'unknown', sent, error, retryAfter: undefined };
}

/** The outcome of a request that got no connection in time. */
export const OVERLOADED: Unknown = {
  kind: 'unknown',
  sent: false,
  isOverloaded: true,
  error: 'all connections to the API server were busy',
  retryAfter: undefined,
};

/** The outcome of a request that was not sent, to spare a struggling server another connection. */
export const BACKED_OFF = noResponse('earlier requests have no response yet', false);

export function isMissing(outcome: Outcome<unknown>): boolean {
  return outcome.kind === 'refused' && outcome.status === 404;
}

/** Whether a precondition of the write failed: the uid or resourceVersion differs, or the object already exists. */
export function isConflict(outcome: Outcome<unknown>): boolean {
  if (outcome.kind !== 'refused') return false;
  if (outcome.status === 409) return true;
  // A merge patch with the wrong uid gets 422 instead of 409, because the API server sees it as an attempt to change
  // the uid.
  return outcome.status === 422 && outcome.causes.some((cause) => cause.field === 'metadata.uid');
}

/** The API server gives no reason for a failed `test` of a JSON patch. Validation and policies list a cause, and webhooks are named. */
export function failedTestAsConflict<T>(outcome: Outcome<T>): Outcome<T> {
  if (outcome.kind !== 'refused' || outcome.status !== 422) return outcome;
  const isFailedTest =
    outcome.causes.length === 0 && !outcome.message.includes('admission webhook');
  return isFailedTest ? { ...outcome, status: 409 } : outcome;
}

export type LeaseOutcome = Outcome<Lease>;
