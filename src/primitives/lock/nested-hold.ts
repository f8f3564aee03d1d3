import type { LeaseholdError } from '../../util/errors.ts';
import { ownMembers } from '../../util/own-members.ts';
import { registerHold } from '../../util/task-tracker.ts';
import { WorkScope } from '../../util/work-scope.ts';
import { HELD_MEMBERS, type Held, type Hold } from './held.ts';

/** The hold that a reentrant call shares, and the scopes of the enclosing callbacks that use it. */
export interface OuterHold {
  readonly hold: Hold;
  readonly scopes: readonly WorkScope[];
}

/** The handle of a reentrant call. It shares the token and the expiry of an enclosing `run()`. */
export class NestedHold implements Held {
  static readonly #ownMembers = ownMembers<Held>(this.prototype, HELD_MEMBERS);
  readonly name: string;
  readonly fence: bigint;
  readonly #hold: Hold;
  readonly #scope: WorkScope;
  readonly #call: 'run' | 'acquire';
  readonly #leaveTask: (() => void) | undefined;
  #loss: LeaseholdError | undefined;

  constructor({ hold, scopes }: OuterHold, call: 'run' | 'acquire') {
    this.name = hold.name;
    this.fence = hold.fence;
    this.#hold = hold;
    this.#call = call;
    // The outermost scope reports a loss, also when its callback has ended.
    this.#scope = new WorkScope(this, [...new Set([hold.work.scope, ...scopes])]);
    this.#leaveTask = this.keepsLock ? registerHold() : undefined;
    hold.work.addNested(this);
    NestedHold.#ownMembers(this);
  }

  get hold(): Hold {
    return this.#hold;
  }

  get scope(): WorkScope {
    return this.#scope;
  }

  /** A nested `acquire()` keeps nothing, because programs need not release it. */
  get keepsLock(): boolean {
    return this.#call === 'run';
  }

  get loss(): LeaseholdError | undefined {
    return this.#loss;
  }

  get valid(): boolean {
    return this.#hold.isHeld;
  }

  get validFor(): number {
    return this.#hold.heldFor;
  }

  get signal(): AbortSignal {
    return this.#scope.signal;
  }

  get releaseRequested(): AbortSignal {
    return this.#hold.releaseRequested;
  }

  /** Never releases the lock. The callback of a nested `run()` keeps it until {@link endRun}. */
  release(): Promise<void> {
    if (!this.keepsLock) this.#hold.work.removeNested(this);
    return Promise.resolve();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  /** Releases the lock if this call was the last that kept it. */
  async endRun(): Promise<void> {
    this.#hold.work.removeNested(this);
    if (this.#hold.isReleasedByCaller) await this.#hold.release();
  }

  lose(loss: LeaseholdError): void {
    this.#loss = loss;
    this.#scope.abort(loss);
    this.#leaveTask?.();
  }
}
