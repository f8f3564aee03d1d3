import { inBackground, type Clock } from '../util/clock.ts';
import { microTime, type Lease } from '../protocol/lease.ts';
import { validUntil } from '../protocol/validity.ts';
import type { LeaseApi } from '../kube/lease/lease-api.ts';
import { isConflict, isMissing, type Failure, type LeaseOutcome } from '../kube/outcome.ts';

export interface TenureTimes {
  /** How long the Lease may go without a renewal before others may revoke or take it: milliseconds. */
  readonly ttl: number;
  /** How long before the end of the ttl the owner stops relying on the Lease. */
  readonly margin: number;
  /** From one successful renewal to the next. */
  readonly renewEvery: number;
  /** From a failed renewal to the next try. */
  readonly retryEvery: number;
}

const SHORTEST_DEADLINE_MS = 500;
/** A dead connection is found out in this time, however long the ttl. */
const LONGEST_DEADLINE_MS = 20_000;

export interface Loss {
  readonly reason: 'expired' | 'taken' | 'deleted';
  readonly detail: string;
}

export interface TenureOwner {
  /** Whether the Lease as read from the server is still the owner's. */
  isMine(lease: Lease): boolean;
  /** The next renewal of the Lease; `renewTime` must be the one given. */
  renewal(lease: Lease, renewTime: string): Lease;
  /** Called after each successful renewal, with the stored Lease. */
  onRenewed?(lease: Lease): void;
  /** A renewal is overdue. Validity ends at `until` unless one succeeds before. */
  onWarning(until: number): void;
  onLost(loss: Loss): void;
}

/**
 * Keeps one Lease: renews it, and knows until when its owner may rely on it.
 *
 *     kept --renewal succeeds--> kept
 *     kept --validity runs out | blanked, taken, replaced or deleted--> lost
 *     kept --end()--> ended
 *
 * Validity counts from the moment before the last successful renewal was sent. A lost tenure is
 * never renewed again, even if the server would accept it.
 */
export class Tenure {
  readonly #api: LeaseApi;
  readonly #clock: Clock;
  readonly #times: TenureTimes;
  readonly #owner: TenureOwner;
  #lease: Lease;
  #validUntil: number;
  #state: 'kept' | 'lost' | 'ended' = 'kept';
  #cancelRenewal: () => void = () => undefined;
  #cancelWarning: () => void = () => undefined;
  #cancelExpiry: () => void = () => undefined;
  #renewing: Promise<void> | undefined;
  /** Counts calls of `renewNow` during a renewal. They need another one, built after the call. */
  #requested = 0;
  readonly #abort = new AbortController();
  /** When each renewal of unknown outcome was sent, by its `renewTime`. */
  readonly #doubtful = new Map<string, number>();

  /** @param sentAt - when the write that it was confirmed for was sent */
  constructor(
    parts: { api: LeaseApi; clock: Clock; times: TenureTimes; owner: TenureOwner },
    lease: Lease,
    sentAt: number,
  ) {
    this.#api = parts.api;
    this.#clock = parts.clock;
    this.#times = parts.times;
    this.#owner = parts.owner;
    this.#lease = lease;
    this.#validUntil = validUntil(sentAt, parts.times.ttl, parts.times.margin);
  }

  /** Starts to renew. The constructor does not, as `onLost` may be called at once. */
  start(): void {
    this.#arm(this.#validUntil + this.#times.margin - this.#times.ttl);
  }

  get lease(): Lease {
    return this.#lease;
  }

  /** When validity ends, on the clock's scale, unless renewed. */
  get validUntil(): number {
    return this.#validUntil;
  }

  /** Computed on each call, as the timers of a stalled process do not fire. */
  get valid(): boolean {
    this.#checkExpiry();
    return this.#state === 'kept';
  }

  /** Renews at once; resolves when the try is over, whatever its outcome. */
  async renewNow(): Promise<void> {
    if (this.#renewing) {
      // The renewal under way may have been built before what the caller wants to be seen.
      this.#requested += 1;
      await this.#renewing;
      return;
    }
    this.#cancelRenewal();
    this.#renewing = inBackground(this.#clock, () => this.#renewUntilSettled());
    await this.#renewing;
  }

  /** Limits for the next request: half of the time that is left, as it may hang on a dead connection. */
  limits(): { deadline: number; signal: AbortSignal; lane: 'heartbeats' } {
    const left = this.#validUntil - this.#clock.now();
    return {
      deadline: Math.min(
        this.#times.renewEvery,
        LONGEST_DEADLINE_MS,
        Math.max(SHORTEST_DEADLINE_MS, left / 2),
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

  /** A call, not a property: the compiler takes what a property said before an await for lasting. */
  #isValid(): boolean {
    return this.valid;
  }

  #checkExpiry(): void {
    if (this.#state === 'kept' && this.#clock.now() >= this.#validUntil) {
      this.#lose({
        reason: 'expired',
        detail: 'no renewal succeeded in time',
      });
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

  /** Sets the timers after a success whose request was sent at `sentAt`. */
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
      this.#doubtful.set(renewTime, sentAt);
      const outcome = await this.#api.replace(
        this.#owner.renewal(this.#lease, renewTime),
        this.limits(),
      );
      // Whoever has ended it meanwhile writes the Lease next.
      if (outcome.kind === 'done') this.#lease = outcome.body;
      // The answer may have come too late, whatever it says.
      if (!this.#isValid()) return;
      if (outcome.kind === 'done') {
        this.#succeeded(outcome.body, sentAt);
        return;
      }
      if (outcome.kind === 'refused') this.#doubtful.delete(renewTime);
      const goOn = await this.#afterFailure(outcome);
      if (!goOn) return;
    }
  }

  /** Whether to try again at once. */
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
    const storedAt = this.#doubtful.get(lease.spec?.renewTime ?? '');
    if (storedAt !== undefined && lease.spec?.renewTime !== this.#lease.spec?.renewTime) {
      // This is our own renewal, whose answer was lost.
      this.#succeeded(lease, storedAt);
      return false;
    }
    this.#lease = lease;
    if (isConflict(outcome)) return true;
    // The server may answer reads and fail writes: without a pause this would loop.
    this.#retryLater(outcome.retryAfter);
    return false;
  }

  /** Why the Lease is not the owner's any more, if this read shows that. */
  #lossIn(read: LeaseOutcome): Loss | undefined {
    if (isMissing(read)) return { reason: 'deleted', detail: 'the Lease was deleted' };
    if (read.kind !== 'done') return undefined;
    const lease = read.body;
    if (lease.metadata.uid !== this.#lease.metadata.uid) {
      return { reason: 'deleted', detail: 'the Lease was deleted and made again' };
    }
    if (this.#owner.isMine(lease)) return undefined;
    const holder = lease.spec?.holderIdentity;
    const detail = holder ? `the Lease is held by ${holder}` : 'the Lease was revoked';
    return { reason: 'taken', detail };
  }

  #succeeded(lease: Lease, sentAt: number): void {
    this.#lease = lease;
    this.#doubtful.clear();
    this.#validUntil = Math.max(
      this.#validUntil,
      validUntil(sentAt, this.#times.ttl, this.#times.margin),
    );
    this.#checkExpiry();
    if (this.#state !== 'kept') return;
    this.#arm(sentAt);
    this.#owner.onRenewed?.(lease);
  }

  #retryLater(asked: number | undefined): void {
    if (this.#state !== 'kept') return;
    this.#cancelRenewal();
    // The server may ask for a pause of half a minute, and the Lease would be lost.
    const left = this.#validUntil - this.#clock.now();
    const delay = Math.max(Math.min(asked ?? 0, left / 2), this.#times.retryEvery);
    this.#cancelRenewal = this.#clock.schedule(delay, () => void this.renewNow());
  }

  /** A new value for each renewal. An unchanged Lease is not stored, and nobody would see the renewal. */
  #nextRenewTime(): string {
    let wall = this.#clock.wall();
    for (;;) {
      const renewTime = microTime(wall);
      const taken = renewTime === this.#lease.spec?.renewTime || this.#doubtful.has(renewTime);
      if (!taken) return renewTime;
      wall += 0.001;
    }
  }
}
