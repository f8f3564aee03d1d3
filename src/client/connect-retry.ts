import { pause, type Clock } from '../util/clock.ts';
import type { LeaseholdError } from '../util/errors.ts';
import type { Observer } from '../util/events.ts';
import { certificateProblem } from '../kube/certificate-problem.ts';
import type { Failure } from '../kube/outcome.ts';
import { errorOf, isTemporary, retryAfterOf } from '../kube/status-error.ts';
import { backoffDelay } from '../util/backoff.ts';

/** Resolves with `true` when it is time to retry, and with `false` if a retry is useless. */
export type ShouldRetry = (outcome: Failure) => Promise<boolean>;

/**
 * How long to retry a 401. The API server may need a moment to accept a new token; after this time, the token is
 * considered invalid.
 */
const UNAUTHORIZED_RETRY_MS = 5_000;
const BACKOFF = { initialMs: 100, maxMs: 2_000 };
/** Node error codes that a retry cannot fix: the address is wrong, or belongs to another service. */
const PERMANENT_ERROR_CODE = /^(ENOTFOUND|EPROTO|HPE_|ERR_TLS_|ERR_SSL_)/;

/**
 * Returns the retry policy for a client's first request. Retries are needed because a new Pod's network may become
 * ready only after the application has started.
 */
export function connectRetryPolicy(
  { clock, observe }: { readonly clock: Clock; readonly observe: Observer },
  limit = Infinity,
): ShouldRetry {
  const until = clock.now() + limit;
  let refusedUntil: number | undefined;
  let retries = 0;
  return async (outcome) => {
    if (!isTemporary(outcome) || isPermanent(outcome)) return false;
    const isRefused = outcome.kind === 'refused' && outcome.status === 401;
    if (isRefused) refusedUntil ??= clock.now() + UNAUTHORIZED_RETRY_MS;
    const left = Math.min(until, (isRefused && refusedUntil) || until) - clock.now();
    if (left <= 0) return false;
    if (retries === 0) {
      const error = `${connectError(outcome).message}; trying again`;
      observe({ type: 'api-trouble', lease: '', error });
    }
    const delay = Math.max(backoffDelay(BACKOFF, retries), retryAfterOf(outcome));
    await pause(clock, Math.min(left, delay));
    retries += 1;
    return true;
  };
}

export function connectError(outcome: Failure): LeaseholdError {
  return errorOf(outcome, 'reach the API server to review permissions');
}

function isPermanent(outcome: Failure): boolean {
  if (outcome.kind === 'refused') return false;
  // A status below 500 is a permanent error here. Such a response did not come from an API server, so the address
  // belongs to another service. A 5xx may be a temporary error of the API server or of a proxy, so it is retried.
  if (outcome.status !== undefined) return outcome.status < 500;
  const { code } = (outcome.error ?? {}) as { code?: unknown };
  // The clock of a new machine may still be wrong.
  if (certificateProblem(outcome.error)) return code !== 'CERT_NOT_YET_VALID';
  return typeof code === 'string' && PERMANENT_ERROR_CODE.test(code);
}
