import type { Mode } from '../../protocol/mode.ts';
import type { Hold } from '../../primitives/hold/hold.ts';
import { ProcessHold, type LossReport } from '../../primitives/hold/process-hold.ts';
import type { Caller } from '../../primitives/hold/backend.ts';
import { fenceOf, type LowerLimit, type WireClaim } from '../server/messages.ts';
import type { ServerConnection } from './server-connection.ts';
import type { PartitionClient } from './partition-client.ts';

export interface LockSpec {
  readonly lock: string;
  readonly mode: Mode;
  /** The total number of permits of a semaphore; 1 for a lock. */
  readonly of: number;
}

/** Receives the result of an attempt: undefined if `tryAcquire` found the lock taken. */
export type ResolveAttempt = (held: Hold | undefined) => void;

/**
 * One caller's attempt to acquire a lock from a lock server, from request to release. Its states:
 *
 *     waits --granted--> granted --validity is confirmed--> holds
 *     waits, granted --canceled--> leaves          holds --released, or taken by the server--> leaves
 *     holds --expired, or the session is lost--> stops --its grace period ends--> leaves
 *     stops --the session ends (the grace period may continue)--> over
 *     leaves --the server confirms the release, or a hello that omits the attempt--> over
 */
export class LockAttempt extends ProcessHold {
  readonly number: number;
  mode: Mode;
  readonly of: number;
  readonly caller: Caller;
  readonly isTry: boolean;
  state: 'waits' | 'granted' | 'holds' | 'stops' | 'leaves' | 'over' = 'waits';
  /** Whether a server may have received the request. */
  isSent = false;
  /** Whether the server queued the request instead of granting it immediately. */
  hasQueued = false;
  /** The lower limit that was ahead of the request when the server queued it. */
  stricter: LowerLimit | undefined;
  /**
   * `epoch` and `counter` together are a holder's fencing token, or a waiter's ticket (its order in the queue). Both
   * are 0 until the server assigns them.
   */
  epoch = 0;
  counter = 0;
  /**
   * The connection of a session that was lost while this attempt held the lock. When the lock's grace period ends, the
   * client sends the release message on this connection.
   */
  formerConnection: ServerConnection | undefined;
  /** Resolves when the pending downgrade has finished. */
  pendingDowngrade: Promise<unknown> | undefined;
  /** Called with the result of a downgrade from an exclusive to a shared lock. */
  onDowngraded: ((isShared: boolean) => void) | undefined;
  /** Called when the attempt has finished. `confirmed` is whether the server confirmed the release. */
  onFinished: ((confirmed: boolean) => void) | undefined;
  readonly settle: ResolveAttempt;
  readonly reject: (error: unknown) => void;
  readonly #partition: PartitionClient;

  constructor(
    partition: PartitionClient,
    number: number,
    { lock, mode, of }: LockSpec,
    caller: Caller,
    callbacks: { readonly settle: ResolveAttempt; readonly reject: (error: unknown) => void },
    isTry: boolean,
  ) {
    super(partition.service.context.deps, lock, partition.service.name);
    this.#partition = partition;
    this.number = number;
    this.mode = mode;
    this.of = of;
    this.caller = caller;
    this.settle = callbacks.settle;
    this.reject = callbacks.reject;
    this.isTry = isTry;
  }

  /** Identifies this attempt in emitted events. It consists of the suffix of the session's name and a counter. */
  get id(): string {
    return `${this.#partition.service.suffix}.${this.number}`;
  }

  get hold(): Hold | undefined {
    const [hold] = this.holds.keys();
    return hold;
  }

  get valid(): boolean {
    return this.state === 'holds' && this.#partition.validity.isValid;
  }

  get validUntil(): number {
    return this.#partition.validity.validUntil;
  }

  get takeoverAt(): number {
    // In any other state, the server has already taken the lock.
    return this.state === 'stops' ? this.#partition.validity.takeoverAt : -Infinity;
  }

  get claim(): WireClaim {
    const { number, name, mode, of, caller, epoch, counter } = this;
    return [number, name, mode, caller.weight ?? 1, of, caller.data ?? null, epoch, counter];
  }

  nextFence(): bigint {
    return fenceOf(this.epoch, this.counter);
  }

  publishMetadata(): void {
    // Nothing to do: the server keeps the metadata of the original request.
  }

  override lost(reason: string, loss?: LossReport): void {
    this.finishDowngrade(false);
    super.lost(reason, loss);
  }

  /** Completes the pending downgrade, if there is one. */
  finishDowngrade(isShared: boolean): void {
    this.onDowngraded?.(isShared);
    this.onDowngraded = undefined;
  }
}
