import { inBackground, type Clock } from '../util/clock.ts';
import { microTime, type Lease } from '../protocol/lease.ts';
import { validUntil } from '../protocol/validity.ts';
import type { LeaseApi } from '../kube/lease/lease-api.ts';
import { isConflict, isMissing, type Failure, type LeaseOutcome } from '../kube/outcome.ts';
import { errorOf } from '../kube/status-error.ts';

export interface KeepAliveTimes {
  /** After this many ms without a renewal, other processes may revoke or take over the Lease. */
  readonly ttl: number;
  /** How long before the end of the TTL the owner stops relying on the Lease. */
  readonly margin: number;
  /** The interval between successful renewals. */
  readonly renewEvery: number;
  /** The delay before a failed renewal is retried. */
  readonly retryEvery: number;
}

const MIN_DEADLINE_MS = 500;
/** The maximum request timeout. It ensures that a dead connection is detected quickly even with a long TTL. */
const MAX_DEADLINE_MS = 20_000;

export interface Loss {
  readonly reason: 'expired' | 'taken' | 'deleted';
  readonly detail: string;
}

export interface KeepAliveOwner {
  /** Whether this process still owns the given Lease, which was just read from the API server. */
  isMine(lease: Lease): boolean;
  /** Builds the next renewal of the Lease. It must use the given `renewTime`. */
  renewal(lease: Lease, renewTime: string): Lease;
  /** Called after each successful renewal, with the stored Lease. */
  onRenewed?(lease: Lease): void;
  /** Called when a renewal is overdue. The owner loses the Lease at `until` unless a renewal succeeds before then. */
  onWarning(until: number): void;
  onLost(loss: Loss): void;
}

/**
 * Keeps one Lease alive: renews it, and tracks until when its owner may rely on it.
 *
 *     kept --renewal succeeds--> kept
 *     kept --validity runs out | revoked, taken, replaced or deleted--> lost
 *     kept --end()--> ended
 *
 * Validity counts from the moment before the last successful renewal was sent. A lost Lease is
 * never renewed again, even if the server would accept it.
 */
export class KeepAlive {
  readonly #api: LeaseApi;
  readonly #clock: Clock;
  readonly #times: KeepAliveTimes;
  readonly #owner: KeepAliveOwner;
  #lease: Lease;
  #validUntil: number;
  #state: 'kept' | 'lost' | 'ended' = 'kept';
  #cancelRenewal: () => void = () => undefined;
  #cancelWarning: () => void = () => undefined;
  #cancelExpiry: () => void = () => undefined;
  #renewing: Promise<void> | undefined;
  /**
   * Counts the calls of `renewNow()` during a renewal in flight. That renewal may lack a change that the caller wants
   * to store, so a second renewal follows.
   */
  #requested = 0;
  readonly #abort = new AbortController();
  /** The renewals with an unknown outcome. Maps each `renewTime` to the time when the request was sent. */
  readonly #unconfirmedRenewals = new Map<string, number>();
  /** The API server's last error response since a renewal has succeeded. It explains an expiry. */
  #lastError: string | undefined;

  /** @param sentAt - when the write that returned `lease` was sent */
  constructor(
    deps: { api: LeaseApi; clock: Clock; times: KeepAliveTimes; owner: KeepAliveOwner },
    lease: Lease,
    sentAt: number,
  ) {
    this.#api = deps.api;
    this.#clock = deps.clock;
    this.#times = deps.times;
    this.#owner = deps.owner;
    this.#lease = lease;
    this.#validUntil = validUntil(sentAt, deps.times.ttl, deps.times.margin);
  }

  /** Starts the renewal timers. This is separate from the constructor because `onLost` may be called immediately. */
  start(): void {
    this.#arm(this.#validUntil + this.#times.margin - this.#times.ttl);
  }

  get lease(): Lease {
    return this.#lease;
  }

  /** When validity ends unless the Lease is renewed, by the monotonic clock. */
  get validUntil(): number {
    return this.#validUntil;
  }

  /**
   * Whether the owner may still rely on the Lease. Checks the clock on each call, because the expiry timer does not
   * fire while the process is stalled.
   */
  get valid(): boolean {
    this.#checkExpiry();
    return this.#state === 'kept';
  }

  /** Renews immediately. Resolves when the renewal has finished, whether or not it succeeded. */
  async renewNow(): Promise<void> {
    if (this.#renewing) {
      // The caller may have changed the Lease's content after the renewal in flight was built. So request another
      // renewal.
      this.#requested += 1;
      await this.#renewing;
      return;
    }
    this.#cancelRenewal();
    this.#renewing = inBackground(this.#clock, () => this.#renewUntilSettled());
    await this.#renewing;
  }

  /**
   * Returns the options for the next request. The timeout is normally at most half of the time until the Lease expires.
   * That leaves time for a retry if the request hangs on a dead connection.
   */
  limits(): { deadline: number; signal: AbortSignal; lane: 'heartbeats' } {
    const left = this.#validUntil - this.#clock.now();
    return {
      deadline: Math.min(
        this.#times.renewEvery,
        MAX_DEADLINE_MS,
        Math.max(MIN_DEADLINE_MS, left / 2),
      ),
      signal: this.#abort.signal,
      lane: 'heartbeats',
    };
  }

  /** Stops renewing; the Lease is left as it is. Resolves when no renewal is in flight. */
  async end(): Promise<void> {
    if (this.#state === 'kept') this.#state = 'ended';
    this.#disarm();
    await this.#renewing;
  }

  /**
   * Returns `valid`. After an `await`, TypeScript would assume that the getter is unchanged; a method call avoids that.
   */
  #isValid(): boolean {
    return this.valid;
  }

  #checkExpiry(): void {
    if (this.#state === 'kept' && this.#clock.now() >= this.#validUntil) {
      const cause = this.#lastError === undefined ? '' : ` (${this.#lastError})`;
      this.#lose({ reason: 'expired', detail: `no renewal succeeded in time${cause}` });
    }
  }

  #lose(loss: Loss): void {
    if (this.#state !== 'kept') return;
    this.#state = 'lost';
    this.#disarm();
    this.#abort.abort();
    this.#owner.onLost(loss);
  }

  #disarm(): void {
    this.#cancelRenewal();
    this.#cancelWarning();
    this.#cancelExpiry();
  }

  /**
   * Schedules the next renewal, the warning and the expiry. All three timers count from `sentAt`, the send time of the
   * last successful write.
   */
  #arm(sentAt: number): void {
    this.#disarm();
    const now = this.#clock.now();
    const at = (moment: number, task: () => void): (() => void) =>
      this.#clock.schedule(Math.max(0, moment - now), task);
    this.#cancelRenewal = at(sentAt + this.#times.renewEvery, () => void this.renewNow());
    const window = this.#validUntil - sentAt;
    this.#cancelWarning = at(this.#validUntil - window / 3, () => {
      if (this.#state === 'kept') this.#owner.onWarning(this.#validUntil);
    });
    this.#cancelExpiry = at(this.#validUntil, () => this.#checkExpiry());
  }

  async #renewUntilSettled(): Promise<void> {
    try {
      let served: number;
      do {
        served = this.#requested;
        await this.#renewOnce();
      } while (this.#requested !== served && this.#isValid());
    } finally {
      this.#renewing = undefined;
    }
  }

  async #renewOnce(): Promise<void> {
    while (this.#isValid()) {
      const sentAt = this.#clock.now();
      const renewTime = this.#nextRenewTime();
      this.#unconfirmedRenewals.set(renewTime, sentAt);
      const outcome = await this.#api.replace(
        this.#owner.renewal(this.#lease, renewTime),
        this.limits(),
      );
      // Store the new resourceVersion even if `end()` was called meanwhile. The caller of `end()` needs that version to
      // delete or release the Lease.
      if (outcome.kind === 'done') this.#lease = outcome.body;
      // The Lease may have expired while the request was in flight. An expired Lease stays lost, even if this renewal
      // succeeded.
      if (!this.#isValid()) return;
      if (outcome.kind === 'done') {
        this.#succeeded(outcome.body, sentAt);
        return;
      }
      if (outcome.kind === 'refused') this.#unconfirmedRenewals.delete(renewTime);
      if (outcome.status !== undefined && !isConflict(outcome)) {
        this.#lastError = errorOf(outcome, `renew Lease ${this.#lease.metadata.name}`).message;
      }
      const shouldRetry = await this.#afterFailure(outcome);
      if (!shouldRetry) return;
    }
  }

  /** Handles a failed renewal, and returns whether to retry immediately. */
  async #afterFailure(outcome: Failure): Promise<boolean> {
    const isDoubtful = outcome.kind === 'unknown' && outcome.sent;
    if (!isDoubtful && !isConflict(outcome) && !isMissing(outcome)) {
      this.#retryLater(outcome.retryAfter);
      return false;
    }
    const read = await this.#api.get(this.#lease.metadata.name, this.limits());
    if (!this.#isValid()) return false;
    const loss = this.#lossIn(read);
    if (loss) {
      this.#lose(loss);
      return false;
    }
    if (read.kind !== 'done') {
      this.#retryLater(read.retryAfter);
      return false;
    }
    const lease = read.body;
    const storedAt = this.#unconfirmedRenewals.get(lease.spec?.renewTime ?? '');
    if (storedAt !== undefined && lease.spec?.renewTime !== this.#lease.spec?.renewTime) {
      // An earlier renewal was stored although its response was lost. Count that renewal as successful.
      this.#succeeded(lease, storedAt);
      return false;
    }
    this.#lease = lease;
    if (isConflict(outcome)) return true;
    // Wait before the retry. The API server may serve reads while all writes fail, which would otherwise cause a hot
    // loop.
    this.#retryLater(outcome.retryAfter);
    return false;
  }

  /**
   * Checks the result of a GET. Returns the reason if the Lease was deleted, revoked or taken over, and undefined
   * otherwise.
   */
  #lossIn(read: LeaseOutcome): Loss | undefined {
    if (isMissing(read)) return { reason: 'deleted', detail: 'the Lease was deleted' };
    if (read.kind !== 'done') return undefined;
    const lease = read.body;
    if (lease.metadata.uid !== this.#lease.metadata.uid) {
      return { reason: 'deleted', detail: 'the Lease was deleted and recreated' };
    }
    if (this.#owner.isMine(lease)) return undefined;
    const holder = lease.spec?.holderIdentity;
    const detail = holder ? `the Lease is held by ${holder}` : 'the Lease was revoked';
    return { reason: 'taken', detail };
  }

  #succeeded(lease: Lease, sentAt: number): void {
    this.#lease = lease;
    this.#unconfirmedRenewals.clear();
    this.#lastError = undefined;
    this.#validUntil = Math.max(
      this.#validUntil,
      validUntil(sentAt, this.#times.ttl, this.#times.margin),
    );
    this.#checkExpiry();
    if (this.#state !== 'kept') return;
    this.#arm(sentAt);
    this.#owner.onRenewed?.(lease);
  }

  #retryLater(retryAfter: number | undefined): void {
    if (this.#state !== 'kept') return;
    this.#cancelRenewal();
    // Cap Retry-After: the server may ask for 30 s, by which time the Lease would be lost.
    const left = this.#validUntil - this.#clock.now();
    const delay = Math.max(Math.min(retryAfter ?? 0, left / 2), this.#times.retryEvery);
    this.#cancelRenewal = this.#clock.schedule(delay, () => void this.renewNow());
  }

  /**
   * Returns a `renewTime` that differs from the stored one and from those of all unconfirmed renewals. The API server
   * does not store an unchanged Lease, so other processes would miss a renewal with the same time.
   */
  #nextRenewTime(): string {
    let wall = this.#clock.wall();
    for (;;) {
      const renewTime = microTime(wall);
      const taken =
        renewTime === this.#lease.spec?.renewTime || this.#unconfirmedRenewals.has(renewTime);
      if (!taken) return renewTime;
      wall += 0.001;
    }
  }
}
