import type { Failure } from '../outcome.ts';
import { isQuotaExceeded } from '../rejection.ts';

/** A quota that has admitted no CREATE of this client for so long counts as really full. */
const MAX_LAG_MS = 5_000;
/** After so long without a rejection, the earlier ones say nothing about the quota. */
const FORGET_AFTER_MS = 60_000;

/**
 * Distinguishes a full ResourceQuota from one whose usage is out of date. Admission counts a CREATE at once, but the
 * quota controller counts a DELETE later, so short holds can exhaust a quota while few Leases exist. Only time tells
 * the two apart: clients may neither list Leases nor read quotas, and the deletions may be those of another process.
 * All calls of a client share one instance, so that they do not each retry against a full quota.
 */
export class QuotaLag {
  #firstRejectedAt = 0;
  #lastRejectedAt = Number.NEGATIVE_INFINITY;

  onCreated(): void {
    this.#lastRejectedAt = Number.NEGATIVE_INFINITY;
  }

  /** Records a failure. Returns whether it is a rejection that the next recount of the quota may end. */
  shouldRetry(failure: Failure, now: number): boolean {
    if (failure.kind !== 'refused' || !isQuotaExceeded(failure)) return false;
    if (now - this.#lastRejectedAt > FORGET_AFTER_MS) this.#firstRejectedAt = now;
    this.#lastRejectedAt = now;
    return now - this.#firstRejectedAt < MAX_LAG_MS;
  }
}
