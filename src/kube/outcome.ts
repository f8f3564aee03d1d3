import type { Lease } from '../protocol/lease.ts';

/**
 * The outcome of a request. A write without an answer is `unknown` and not failed, as it may take effect at any later
 * time.
 */
export type Outcome<T> = Done<T> | Failure;

export type Failure = Refused | Unknown;

export interface Done<T> {
  readonly kind: 'done';
  readonly body: T;
  /** The HTTP status; absent if the outcome has several answers or none. */
  readonly status?: number;
  /** The server's clock, from the answer's `Date` header: milliseconds since the epoch. */
  readonly serverTime: number | undefined;
}

/** The server has refused the request (4xx), so nothing was done. */
export interface Refused {
  readonly kind: 'refused';
  readonly status: number;
  /** Kubernetes' reason, such as `Conflict` or `AlreadyExists`; empty if there is none. */
  readonly reason: string;
  readonly message: string;
  readonly causes: readonly { readonly reason?: string; readonly field?: string }[];
  /** The pause that the server asks for: milliseconds. */
  readonly retryAfter: number | undefined;
  /** The denial may pass, as the client had the permission before, or the API server has just started. */
  readonly mayPass?: true;
}

/** There was no answer, or one (5xx) that does not say whether the request was done. */
export interface Unknown {
  readonly kind: 'unknown';
  /** Whether the request may have reached the server. If not, it was not done. */
  readonly sent: boolean;
  /** The HTTP status; absent if there was no answer. */
  readonly status?: number;
  /** The body of a 500 that is no `Status` object, such as that of `/readyz`. */
  readonly text?: string;
  readonly error: unknown;
  readonly retryAfter: number | undefined;
}

/** @param sent - whether the request may have reached the server */
export function unanswered(error: unknown, sent = true): Unknown {
  return { kind: 'unknown', sent, error, retryAfter: undefined };
}

export function isMissing(outcome: Outcome<unknown>): boolean {
  return outcome.kind === 'refused' && outcome.status === 404;
}

/** Whether the object is not the one that the write expected: by uid, resourceVersion or absence. */
export function isConflict(outcome: Outcome<unknown>): boolean {
  if (outcome.kind !== 'refused') return false;
  if (outcome.status === 409) return true;
  // The API server refuses a merge patch with another uid as an invalid change of the uid.
  return outcome.status === 422 && outcome.causes.some((cause) => cause.field === 'metadata.uid');
}

export type LeaseOutcome = Outcome<Lease>;
