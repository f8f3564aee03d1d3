import type { LeaseApi, RequestLimits } from '../kube/lease/lease-api.ts';
import { MUTATION_REMEDY } from '../kube/lease/mutated-writes.ts';
import { isMissing, type Done, type Failure, type Outcome } from '../kube/outcome.ts';
import { passingError } from '../kube/status-error.ts';
import type { Lease } from '../protocol/lease.ts';
import { isSessionRevoked } from '../protocol/session-lease.ts';
import type { Clock } from '../util/clock.ts';
import { invalid } from '../util/errors.ts';

interface Created extends Done<Lease> {
  /** The start of the validity. It is never after the request that created the Lease was sent. */
  readonly sentAt: number;
}

/** The tries to create one session's Lease. The name is unique to this process, so the CREATE is safe to repeat. */
export class SessionCreation {
  readonly #api: LeaseApi;
  readonly #clock: Clock;
  #inDoubtSince: number | undefined;

  constructor(api: LeaseApi, clock: Clock) {
    this.#api = api;
    this.#clock = clock;
  }

  /**
   * Sends one CREATE, and reads the Lease if the outcome is unclear.
   *
   * @throws LeaseholdError `API_ERROR` if admission has made the session unusable
   */
  async send(lease: Lease, limits: RequestLimits): Promise<Created | Failure> {
    if (isSessionRevoked(lease)) throw invalid('the name of this process is empty: give it one');
    const { name } = lease.metadata;
    const sentAt = this.#clock.now();
    const created = await this.#api.create(lease, limits);
    if (created.kind === 'done') {
      const { body } = created;
      if (!isSessionRevoked(body) && body.spec?.leaseDurationSeconds) return { ...created, sentAt };
      await this.#api.remove(body, limits);
      throw passingError(
        `the API server has stored session Lease ${name} without its holderIdentity or leaseDurationSeconds: ${MUTATION_REMEDY}`,
      );
    }
    const exists = created.kind === 'refused' && created.reason === 'AlreadyExists';
    if (!exists && !(created.kind === 'unknown' && created.sent)) return created;
    // Any CREATE with an unclear outcome may have stored the Lease that a read finds, so count from the first one.
    this.#inDoubtSince ??= sentAt;
    const read = await this.#api.get(name, limits);
    if (isMissing(read)) {
      return { kind: 'unknown', sent: true, error: errorCause(created), retryAfter: undefined };
    }
    return read.kind === 'done' ? { ...read, sentAt: this.#inDoubtSince } : read;
  }
}

function errorCause(outcome: Outcome<unknown>): unknown {
  return outcome.kind === 'unknown'
    ? outcome.error
    : new Error('the session Lease was deleted right after it was created');
}
