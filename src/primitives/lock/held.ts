import { AsyncResource } from 'node:async_hooks';
import { linked } from '../../util/abort.ts';
import { invalid, LeaseholdError } from '../../util/errors.ts';
import { registerHold } from '../../util/task-tracker.ts';
import type { Attempt } from './context.ts';
import type { ProcessHold } from './process-hold.ts';

const NOT_A_WRITE = 'only a write hold can be downgraded: pass the result of write.acquire()';

/** A placeholder for the work of a hold that comes from `acquire()`. Only `run()` knows when the work ends. */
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
   * Aborts when a release is requested with `requestRelease` or `leasehold release --ask`. The holder decides whether
   * to release the lock. The reason is a {@link LeaseholdError} `ABORTED` with the text of the request.
   */
  readonly releaseRequested: AbortSignal;
  /**
   * Releases the lock and grants it to the next waiter. Resolves when the API server has confirmed or permanently
   * rejected the release, or when the session has ended. Never rejects. A second call does nothing.
   */
  release(): Promise<void>;
}

/** Makes a hold expire after `atMost` milliseconds. A reentrant call shares the outer hold and its expiry. */
export function heldAtMost<H extends Held | undefined>(held: H, atMost: number | undefined): H {
  if (atMost !== undefined && held instanceof Hold) held.endAfter(atMost);
  return held;
}

/** The object that granted a hold, and that handles its release. */
export interface HoldOwner<S extends ProcessHold> {
  release(hold: Hold<S>): Promise<void>;
  /**
   * Converts an exclusive hold to a shared one. Resolves with the shared hold, or with undefined if the lock was lost.
   * Owners that grant no exclusive holds omit this method.
   */
  downgrade?(hold: Hold<S>): Promise<Hold<S> | undefined>;
}

/**
 * One caller's hold on a lock. Several holds may share one `ProcessHold`. The abort signals are created lazily, because
 * most callers never read them.
 */
export class Hold<S extends ProcessHold = ProcessHold> implements Held {
  readonly name: string;
  readonly fence: bigint;
  readonly acquiredAt: number;
  /**
   * The time until which an external program, such as a sidecar client, was told that it holds the lock. That program
   * may not notice a loss before then. Measured on the clock of this process.
   */
  promisedUntil = -Infinity;
  readonly #entry: S;
  readonly #owner: HoldOwner<S>;
  readonly #isExclusive: boolean;
  #state: 'held' | 'released' | 'lost' = 'held';
  #loss: LeaseholdError | undefined;
  /** When the hold expires because of `atMost`, on the clock of this process. */
  #expiresAt = Infinity;
  #cancelExpiry: () => void = () => undefined;
  #controller: AbortController | undefined;
  #request: ReturnType<typeof linked> | undefined;
  #releasing: Promise<void> | undefined;
  #work = UNKNOWN_WORK;
  #workState: 'unknown' | 'running' | 'over' = 'unknown';
  #leaveWork: () => void = () => undefined;
  /** The async context of the work that runs under this hold. */
  #workContext: AsyncResource | undefined;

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

  /** The lock server that granted the hold. Undefined if the lock is a Lease. */
  get server(): string | undefined {
    return this.#entry.server;
  }

  get valid(): boolean {
    // Check the expiry here too, because its timer may fire late.
    if (this.#now >= this.#expiresAt) this.#expire();
    return this.#state === 'held' && this.#entry.valid && this.#isHeld();
  }

  get validFor(): number {
    const until = Math.min(this.#entry.validUntil, this.#expiresAt);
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

  /** Whether {@link releaseRequested} has aborted. Does not create that signal, which saves memory. */
  get isReleaseRequested(): boolean {
    return this.#request?.signal.aborted ?? this.#entry.isReleaseRequested;
  }

  /** The attempt that the lock's Lease lists as the holder for this hold. Undefined after a release or a loss. */
  get attempt(): Attempt | undefined {
    return this.#state === 'held' ? this.#entry.attempt : undefined;
  }

  get loss(): LeaseholdError | undefined {
    return this.#loss;
  }

  /**
   * Whether this hold comes from `run()` and its work has ended. False for a hold from `acquire()`, whose work may
   * continue after the release.
   */
  get isWorkOver(): boolean {
    return this.#workState === 'over';
  }

  /** Whether this hold comes from `run()` and its work is still running. */
  get isWorkRunning(): boolean {
    return this.#workState === 'running';
  }

  /**
   * Whether another program, such as a sidecar client, works under this hold. This process cannot see when that work
   * ends.
   */
  get isDelegated(): boolean {
    return this.promisedUntil > -Infinity;
  }

  /** Makes the hold expire after `atMost` milliseconds, even if its work is still running. */
  endAfter(atMost: number): void {
    if (this.#state !== 'held') return;
    this.#expiresAt = this.#now + atMost;
    const expire = AsyncResource.bind(() => this.#expire());
    this.#cancelExpiry = this.#entry.clock.schedule(atMost, expire);
    this.#entry.publishExpiry(this, atMost);
  }

  release(): Promise<void> {
    if (this.#state === 'held') this.#end('released');
    // Drop the async context. It may reference the context of earlier work, which would leak memory.
    this.#workContext = undefined;
    this.#releasing ??= this.#owner.release(this);
    return this.#releasing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  /**
   * Converts this exclusive hold to a shared one; see `ReadWriteLock.downgrade()`. This hold ends immediately, and a
   * later `release()` of it does nothing.
   */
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
    // The work of the exclusive hold continues under the shared hold.
    reading.attachWork(this.#work, this.#leaveWork);
    if (this.#expiresAt < Infinity) reading.endAfter(Math.max(0, this.#expiresAt - this.#now));
    return reading;
  }

  /** Registers the work that runs under this hold. `close()` does not release the lock before that work has ended. */
  attachWork(work: Promise<unknown>, leaveWork = registerHold()): void {
    if (work !== UNKNOWN_WORK) {
      const over = (): void => void (this.#workState = 'over');
      this.#workState = 'running';
      this.#work = work.then(over, over);
    }
    // Capture the work's async context for the abort listeners. A listener may close the client, which uses that
    // context to avoid waiting for its own caller.
    this.#workContext = new AsyncResource('leasehold');
    this.#leaveWork = leaveWork;
  }

  /** Runs a task in the async context of this hold's work, if there is any work. */
  inWorkContext(task: () => void): void {
    if (this.#workContext) this.#workContext.runInAsyncScope(task);
    else task();
  }

  /** Aborts the signal to stop the work, and releases the hold when the work has ended. */
  async close(reason: LeaseholdError): Promise<void> {
    // Nothing to do for a hold that has ended. After a downgrade, the shared hold is closed instead.
    if (this.#state !== 'held') return;
    this.#controller ??= new AbortController();
    this.#abort(reason);
    // Wait again if `#work` has changed meanwhile. Right after a grant, `run()` may not have registered its work yet.
    for (let ended; ended !== this.#work;) {
      ended = this.#work;
      await ended;
    }
    await this.release();
  }

  reportReleased(confirmed: boolean): void {
    const { observe, eventFields } = this.#entry;
    observe({ type: 'released', ...eventFields, heldMs: this.#heldMs, confirmed });
  }

  lose(loss: LeaseholdError): void {
    if (this.#state !== 'held') return;
    this.#end('lost');
    this.#loss = loss;
    this.#abort(loss);
    this.#leaveWork();
  }

  /** Ends the hold because of `atMost`. The lock goes to the next waiter immediately, as if the work had ended. */
  #expire(): void {
    if (this.#state !== 'held') return;
    this.#end('lost');
    this.#loss = new LeaseholdError(
      'EXPIRED',
      `lock ${this.name} was held for as long as atMost allows, and others can get it; stop the work that it protects`,
    );
    const { observe, eventFields } = this.#entry;
    observe({ type: 'expired', ...eventFields, fence: this.fence, heldMs: this.#heldMs });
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
    this.#cancelExpiry();
    this.#state = state;
    this.#request?.unlink();
  }

  #abort(reason: LeaseholdError): void {
    this.inWorkContext(() => this.#controller?.abort(reason));
  }

  /** Rechecks the state, because reading `#entry.valid` may detect that the session is lost and end this hold. */
  #isHeld(): boolean {
    return this.#state === 'held';
  }
}
