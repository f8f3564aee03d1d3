import { linked, reasonOf, untilOver } from '../util/abort.ts';
import { pause, type Clock } from '../util/clock.ts';
import { asError, LeaseholdError } from '../util/errors.ts';
import { MARGIN } from '../protocol/validity.ts';
import type { Held, Leasehold } from '../index.ts';
import { Hold } from '../primitives/lock/held.ts';

/** How long a program that has lost its connection has to come back. */
const ABSENCE_MS = 5_000;

const UNDELIVERED = new Error('the program had left before the sidecar could respond');

/** A lock, a term of an election or a run of a job, as the library has granted it. */
export interface Grant extends Pick<Held, 'fence' | 'validFor' | 'signal' | 'releaseRequested'> {
  /** Only for a run of a job. */
  readonly run?: { readonly tick: string; readonly tryNumber: number };
  /**
   * Never rejects.
   *
   * @param failure - why the work has not finished; a job stores it as the outcome
   */
  release(failure?: Error): Promise<void>;
}

/** What a program wants to hold. */
export interface Wish {
  /** Tells the lock from others. */
  readonly lock: string;
  /** In which way it is to be held: an id keeps to one. */
  readonly mode: string;
  /** How much longer the lock stays taken if the program stops renewing it. */
  readonly lockDelayMs?: number;
  /** @param signal - ends the wait */
  readonly acquire: (signal: AbortSignal) => Promise<Grant>;
}

/** The clock of the sidecar, and the TTL of its session. */
export type Timing = Pick<Leasehold, 'clock' | 'ttlMs'>;

/** What a program may rely on. */
export interface Promised {
  readonly fence: bigint;
  readonly run: Grant['run'];
  /** For how many milliseconds from now. */
  readonly heldFor: number;
  /** Why somebody asks for the lock. */
  readonly releaseRequested: string | null;
}

/** What a program has by one id: a wait, and then a hold that it has to renew. */
export class Claim {
  readonly lock: string;
  readonly mode: string;
  readonly #clock: Clock;
  readonly #ttlMs: number;
  /** Aborts when the program neither waits nor holds. */
  readonly #over = new AbortController();
  /** Aborts when the sidecar is told to end. */
  readonly #closing: AbortSignal;
  /** Rejects if the wait ends without the lock. */
  readonly #granted = Promise.withResolvers<undefined>();
  /** Aborts when the grant is given back, which may be later than `over`. */
  readonly #released = new AbortController();
  readonly #lockDelayMs: number;
  #held: Grant | undefined;
  #releasing: Promise<void> | undefined;
  /** How many requests wait for the lock. */
  #asking = 0;
  /** How long the lock is held without a renewal. */
  #holdMs = 0;
  /** When the claim ends if nobody renews it: never before `#promisedUntil`. */
  #until = Infinity;
  #cancelEnd: () => void = () => undefined;
  /** Until when the program relies on an answer. */
  #promisedUntil = 0;
  /** When work that was told to stop at the end of a promise has had its margin. */
  #stoppedBy = 0;
  /** The requests for its release of which the program was told. */
  readonly #told = new Set<AbortSignal>();

  /** @param closing - aborts when the sidecar is told to end */
  constructor(
    { lock, mode, lockDelayMs = 0, acquire }: Wish,
    { clock, ttlMs }: Timing,
    closing: AbortSignal,
  ) {
    this.lock = lock;
    this.mode = mode;
    this.#lockDelayMs = lockDelayMs;
    this.#clock = clock;
    this.#ttlMs = ttlMs;
    this.#closing = closing;
    // Perhaps nobody asks for it.
    this.#granted.promise.catch(() => undefined);
    acquire(this.over)
      .then((held) => this.#begin(held))
      // Also if it is lost at once.
      .catch((error: unknown) => this.#end(asError(error)));
  }

  /** Its reason is an error for the program. */
  get over(): AbortSignal {
    return this.#over.signal;
  }

  /** Aborts when the claim keeps nobody else out any more. */
  get released(): AbortSignal {
    return this.#released.signal;
  }

  /** Whether any answer has said that the program holds the lock. */
  get wasPromised(): boolean {
    return this.#promisedUntil > 0;
  }

  /**
   * Resolves when the program holds the lock, for so long from then.
   *
   * @param gone - aborts when the connection is lost. If the program does not come back, its wait ends.
   * @throws the reason of `over` or `gone`
   */
  async granted(holdMs: number, gone: AbortSignal): Promise<void> {
    if (this.#held) {
      this.renew(holdMs);
      return;
    }
    this.#holdMs = holdMs;
    this.#asking += 1;
    this.#endNever();
    try {
      await untilOver(this.#granted.promise, gone);
    } finally {
      this.#asking -= 1;
      if (this.#asking === 0 && this.#until === Infinity && !this.over.aborted) {
        this.#endAt(this.#clock.now() + ABSENCE_MS);
      }
    }
  }

  /**
   * Holds the lock for so long from now, unless the sidecar is about to end.
   *
   * @throws LeaseholdError as {@link promise}
   */
  renew(holdMs = this.#holdMs): void {
    this.#current();
    this.#holdMs = holdMs;
    if (!this.#closing.aborted) this.#endAt(this.#clock.now() + holdMs);
  }

  /**
   * What the program is told now. The lock is not released before that is over.
   *
   * @throws LeaseholdError `LOST`, `EXPIRED`, or `TIMEOUT` while it waits
   */
  promise(): Promised {
    const now = this.#clock.now();
    const held = this.#current();
    const { fence, run } = held;
    const heldFor = Math.min(this.#until - now, held.validFor);
    this.#promisedUntil = Math.max(this.#promisedUntil, now + heldFor);
    // A short `hold` acts as the validity of a shorter TTL.
    const margin = MARGIN * Math.min(this.#ttlMs, this.#holdMs / (1 - MARGIN));
    this.#stoppedBy = Math.max(this.#stoppedBy, now + heldFor + margin);
    if (held instanceof Hold) held.promisedUntil = this.#promisedUntil;
    const requests = isAskedFor(held) ? [held.releaseRequested, this.#closing] : [this.#closing];
    const request = requests.find(({ aborted }) => aborted);
    if (request) this.#told.add(request);
    const releaseRequested = request ? reasonOf(request).message : null;
    return { fence, run, heldFor, releaseRequested };
  }

  /**
   * Resolves when the lock is lost or somebody asks for it, or after this time.
   *
   * @throws LeaseholdError as {@link promise}; the reason of `gone`
   */
  async news(waitMs: number, gone: AbortSignal): Promise<void> {
    const requests = [this.#current().releaseRequested, this.#closing];
    const untold = requests.filter((request) => !this.#told.has(request));
    const { signal, unlink } = linked([this.over, gone, ...untold]);
    await pause(this.#clock, waitMs, signal);
    unlink();
    if (gone.aborted) throw reasonOf(gone);
  }

  /** The sidecar is about to end: ends the claim when the program relies on no answer any more. */
  close(): void {
    if (this.over.aborted) return;
    if (this.#held) this.#endAt(this.#promisedUntil);
    else this.#end(reasonOf(this.#closing));
  }

  /**
   * Ends the claim and releases the grant at once, because the program says that its work has stopped.
   *
   * @param reason - the error for later requests with this id
   * @param failure - see {@link Grant.release}
   */
  async release(reason: Error, failure: Error | undefined): Promise<void> {
    this.#abort(reason);
    await this.#release(this.wasPromised ? failure : UNDELIVERED);
  }

  /**
   * Ends the claim without the program's consent. Its work may still be stopping, so the grant is released only after
   * the same margin that the library leaves at the end of a TTL.
   */
  #end(reason: Error, lockDelayMs = 0): void {
    if (this.over.aborted) return;
    this.#abort(reason);
    if (!this.wasPromised) {
      void this.#release(UNDELIVERED);
      return;
    }
    const delay = Math.max(0, this.#stoppedBy - this.#clock.now()) + lockDelayMs;
    if (delay === 0) void this.#release(reason);
    else this.#cancelEnd = this.#clock.schedule(delay, () => void this.#release(reason));
  }

  #abort(reason: Error): void {
    this.#cancelEnd();
    this.#over.abort(reason);
    this.#granted.reject(reason);
  }

  async #release(failure: Error | undefined): Promise<void> {
    this.#released.abort(this.over.reason);
    this.#releasing ??= this.#held?.release(failure);
    await this.#releasing;
  }

  #begin(held: Grant): void {
    if (this.over.aborted) {
      void held.release(UNDELIVERED);
      return;
    }
    this.#held = held;
    held.signal.addEventListener('abort', () => this.#end(reasonOf(held.signal)));
    this.#granted.resolve(undefined);
    // Otherwise the program has to come back before its wait would have ended.
    if (this.#asking > 0) this.renew();
  }

  /** The hold, if it is not over. */
  #current(): Grant {
    const held = this.#held;
    // The timer may be late.
    if (this.#clock.now() >= this.#until) this.#expire();
    if (held && held.validFor <= 0) this.#end(lost(this.lock));
    if (this.over.aborted) throw reasonOf(this.over);
    if (held) return held;
    throw new LeaseholdError('TIMEOUT', `this id still waits for ${this.lock}`);
  }

  #endAt(moment: number): void {
    this.#until = Math.max(moment, this.#promisedUntil);
    this.#cancelEnd();
    this.#cancelEnd = this.#clock.schedule(this.#until - this.#clock.now(), () => this.#expire());
  }

  #endNever(): void {
    this.#until = Infinity;
    this.#cancelEnd();
  }

  #expire(): void {
    const message = `${this.lock} was not renewed in time, so others can get it; stop the work that it protects`;
    this.#end(new LeaseholdError('EXPIRED', message), this.#lockDelayMs);
  }
}

/** Most locks are never asked for: without a look at their signals, these are never made. */
function isAskedFor(held: Grant): boolean {
  return held instanceof Hold ? held.isAskedFor : held.releaseRequested.aborted;
}

function lost(lock: string): LeaseholdError {
  return new LeaseholdError('LOST', `${lock} was lost; stop the work that it protects`);
}
