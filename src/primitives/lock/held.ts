import { AsyncResource } from 'node:async_hooks';
import { linked } from '../../util/abort.ts';
import { invalid, LeaseholdError } from '../../util/errors.ts';
import { leavingWork } from '../../util/works.ts';
import type { Attempt } from './context.ts';
import type { ProcessHold } from './process-hold.ts';

const NOT_A_WRITE =
  'what is to be downgraded is no hold of a write: pass what write.acquire() resolved with';

/** Stands for the work under a hold that is not one of `run`. */
const UNKNOWN_WORK: Promise<unknown> = Promise.resolve();

/** A lock that this process holds, until it is released or lost. */
export interface Held extends AsyncDisposable {
  readonly name: string;
  /**
   * The fencing token. It grows with every grant of this lock. Send it with every write that the lock protects, and let
   * the receiver refuse a lower one than it has seen. See `docs/locks.md`.
   */
  readonly fence: bigint;
  /** Whether this process still holds the lock, by its own clock. Computed on every read. */
  readonly valid: boolean;
  /** Milliseconds until the lock is lost if no further renewal succeeds. 0 when it is not held. */
  readonly validFor: number;
  /**
   * Aborts when the work has to stop. The reason is a {@link LeaseholdError}: `LOST`, `EXPIRED` if it was held for as
   * long as `atMost` allows, and `CLOSED` if the client closes. Then the lock stays held until the work inside `run`
   * has ended.
   */
  readonly signal: AbortSignal;
  /**
   * Aborts when somebody asks for the lock, by `requestRelease` or `leasehold release --ask`. The holder decides
   * whether to release it. The reason is a {@link LeaseholdError} `ABORTED` with the text of the request.
   */
  readonly releaseRequested: AbortSignal;
  /**
   * Releases the lock and grants it to the next waiter. Resolves when the API server has confirmed or finally refused
   * that, or when the session has ended. Never rejects. A second call does nothing.
   */
  release(): Promise<void>;
}

/** Lets a hold end after so many milliseconds. A reentrant call shares the outer hold and its end. */
export function heldAtMost<H extends Held | undefined>(held: H, atMost: number | undefined): H {
  if (atMost !== undefined && held instanceof Hold) held.endAfter(atMost);
  return held;
}

/** Who gave a hold, and takes it back. */
export interface HoldOwner<S extends ProcessHold> {
  release(hold: Hold<S>): Promise<void>;
  /** Resolves with the hold of a reader, or with undefined if it was lost. Missing if there are no exclusive holds. */
  downgrade?(hold: Hold<S>): Promise<Hold<S> | undefined>;
}

/** What one caller has of a lock, by an entry of its process. The signals are made when first asked for, as most are not. */
export class Hold<S extends ProcessHold = ProcessHold> implements Held {
  readonly name: string;
  readonly fence: bigint;
  readonly acquiredAt: number;
  /** Until when a program relies on it that hears of a loss only later, by the clock of this process. */
  promisedUntil = -Infinity;
  readonly #entry: S;
  readonly #owner: HoldOwner<S>;
  readonly #isExclusive: boolean;
  #state: 'held' | 'released' | 'lost' = 'held';
  #loss: LeaseholdError | undefined;
  /** When it ends at the latest, by the clock of this process. */
  #until = Infinity;
  #cancelEnd: () => void = () => undefined;
  #controller: AbortController | undefined;
  #request: ReturnType<typeof linked> | undefined;
  #releasing: Promise<void> | undefined;
  #work = UNKNOWN_WORK;
  #workState: 'unknown' | 'running' | 'over' = 'unknown';
  #leaveWork: () => void = () => undefined;
  /** The async context of the work under it. */
  #context: AsyncResource | undefined;

  constructor(entry: S, owner: HoldOwner<S>) {
    this.name = entry.name;
    this.fence = entry.nextFence();
    this.acquiredAt = entry.clock.now();
    this.#entry = entry;
    this.#owner = owner;
    this.#isExclusive = entry.mode === 'exclusive';
  }

  get entry(): S {
    return this.#entry;
  }

  /** The lock server that has granted it; undefined if the lock is a Lease. */
  get server(): string | undefined {
    return this.#entry.server;
  }

  get valid(): boolean {
    // The timer may be late.
    if (this.#now >= this.#until) this.#expire();
    return this.#state === 'held' && this.#entry.valid && this.#isHeld();
  }

  get validFor(): number {
    const until = Math.min(this.#entry.validUntil, this.#until);
    return this.valid ? Math.max(0, until - this.#now) : 0;
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    if (this.#loss) this.#controller.abort(this.#loss);
    return this.#controller.signal;
  }

  get releaseRequested(): AbortSignal {
    const ofEntry = this.#state === 'held' ? this.#entry.releaseRequested : undefined;
    this.#request ??= linked([ofEntry]);
    return this.#request.signal;
  }

  /** Whether {@link releaseRequested} has aborted. That signal costs memory from when it is first read. */
  get isAskedFor(): boolean {
    return this.#request?.signal.aborted ?? this.#entry.isAskedFor;
  }

  /** The attempt by which the record names it; undefined after a release or a loss. */
  get attempt(): Attempt | undefined {
    return this.#state === 'held' ? this.#entry.attempt : undefined;
  }

  get loss(): LeaseholdError | undefined {
    return this.#loss;
  }

  /** Whether it was that of a `run` whose work has ended. What works under others may go on after their release. */
  get isWorkOver(): boolean {
    return this.#workState === 'over';
  }

  /** Whether it is the hold of a `run` whose work has not ended. */
  get isWorkRunning(): boolean {
    return this.#workState === 'running';
  }

  /** Whether another program works under it, such as a client of the sidecar. This process cannot see that work end. */
  get isDelegated(): boolean {
    return this.promisedUntil > -Infinity;
  }

  /** Ends the hold after so many milliseconds, whatever its work does. */
  endAfter(atMost: number): void {
    if (this.#state !== 'held') return;
    this.#until = this.#now + atMost;
    const expire = AsyncResource.bind(() => this.#expire());
    this.#cancelEnd = this.#entry.clock.schedule(atMost, expire);
    this.#entry.showEnd(this, atMost);
  }

  release(): Promise<void> {
    if (this.#state === 'held') this.#end('released');
    // The context of the work may keep that of earlier work, and so on.
    this.#context = undefined;
    this.#releasing ??= this.#owner.release(this);
    return this.#releasing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  /** See `ReadWriteLock.downgrade`: from here on this hold is over, and its release does nothing. */
  async downgrade(): Promise<Held> {
    const isWriting = this.valid;
    if (!this.#isExclusive || !this.#owner.downgrade) throw invalid(NOT_A_WRITE);
    if (!isWriting) {
      throw this.#loss ?? new LeaseholdError('LOST', `lock ${this.name} is not held any more`);
    }
    this.#end('released');
    this.#releasing = Promise.resolve();
    const reading = await this.#owner.downgrade(this);
    if (!reading) {
      throw new LeaseholdError('LOST', `lock ${this.name} was lost while it was downgraded`);
    }
    // The same work runs under both.
    reading.occupy(this.#work, this.#leaveWork);
    if (this.#until < Infinity) reading.endAfter(Math.max(0, this.#until - this.#now));
    return reading;
  }

  /** This work runs under the hold: others must not have the lock before it has ended. */
  occupy(work: Promise<unknown>, leaveWork = leavingWork()): void {
    if (work !== UNKNOWN_WORK) {
      const over = (): void => void (this.#workState = 'over');
      this.#workState = 'running';
      this.#work = work.then(over, over);
    }
    // Listeners of the signal are part of the work, too: they may close the client.
    this.#context = new AsyncResource('leasehold');
    this.#leaveWork = leaveWork;
  }

  /** Runs a task in the async context of the work under it, if there is any. */
  inWork(task: () => void): void {
    if (this.#context) this.#context.runInAsyncScope(task);
    else task();
  }

  /** Asks the work to stop, by the signal, and releases the hold when the work has ended. */
  async close(reason: LeaseholdError): Promise<void> {
    // What a downgrade has made of it is asked instead.
    if (this.#state !== 'held') return;
    this.#controller ??= new AbortController();
    this.#abort(reason);
    // The work may begin only now, if the lock was granted a moment ago.
    for (let ended; ended !== this.#work;) {
      ended = this.#work;
      await ended;
    }
    await this.release();
  }

  released(confirmed: boolean): void {
    const { observe, about } = this.#entry;
    observe({ type: 'released', ...about, heldMs: this.#heldMs, confirmed });
  }

  lose(loss: LeaseholdError): void {
    if (this.#state !== 'held') return;
    this.#end('lost');
    this.#loss = loss;
    this.#abort(loss);
    this.#leaveWork();
  }

  /** The lock goes to the next waiter at once, as if the work had ended. */
  #expire(): void {
    if (this.#state !== 'held') return;
    this.#end('lost');
    this.#loss = new LeaseholdError(
      'EXPIRED',
      `lock ${this.name} was held for as long as atMost allows, and others can get it; stop the work that it protects`,
    );
    const { observe, about } = this.#entry;
    observe({ type: 'expired', ...about, fence: this.fence, heldMs: this.#heldMs });
    this.#abort(this.#loss);
    this.#leaveWork();
    this.#releasing ??= this.#owner.release(this);
  }

  get #heldMs(): number {
    return this.#now - this.acquiredAt;
  }

  get #now(): number {
    return this.#entry.clock.now();
  }

  #end(state: 'released' | 'lost'): void {
    this.#cancelEnd();
    this.#state = state;
    this.#request?.unlink();
  }

  #abort(reason: LeaseholdError): void {
    this.inWork(() => this.#controller?.abort(reason));
  }

  /** Asked again, because `#entry.valid` may find out that the session is lost, and end this hold. */
  #isHeld(): boolean {
    return this.#state === 'held';
  }
}
