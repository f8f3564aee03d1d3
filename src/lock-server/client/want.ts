import type { Mode } from '../../protocol/mode.ts';
import type { Held, Hold } from '../../primitives/lock/held.ts';
import { ProcessHold, type Loss } from '../../primitives/lock/process-hold.ts';
import type { Caller } from '../../primitives/lock/until-held.ts';
import type { Claim } from '../server/messages.ts';
import { fenceOf } from '../server/questions.ts';
import type { Link } from './link.ts';
import type { Seat } from './seat.ts';

export interface Wish {
  readonly lock: string;
  readonly mode: Mode;
  /** How many permits there are; 1 for locks. */
  readonly of: number;
}

/** What became of a try: undefined if the lock is taken. */
export type Settle = (held: Held | undefined) => void;

/**
 * What one caller of this process wants of a lock server, or has.
 *
 *     waits --granted--> granted --the server's answers are fresh enough--> holds
 *     waits, granted --given up--> leaves          holds --released, or taken by the server--> leaves
 *     holds --expired, or the session is lost--> stops --its grace period ends--> leaves
 *     leaves --the server has confirmed it, or was told by a hello without it--> over
 */
export class Want extends ProcessHold {
  readonly number: number;
  mode: Mode;
  readonly of: number;
  readonly caller: Caller;
  readonly isTry: boolean;
  state: 'waits' | 'granted' | 'holds' | 'stops' | 'leaves' | 'over' = 'waits';
  /** Whether a server may have heard of it. */
  isSent = false;
  /** Whether it was taken when the server first looked. */
  hasQueued = false;
  /** The ticket of a waiter, or the token of a holder; zeros if it has none yet. */
  epoch = 0;
  counter = 0;
  /** The connection of a lost session, on which the client frees this hold after its grace period. */
  formerLink: Link | undefined;
  /** Resolves when a downgrade is over. */
  sharing: Promise<unknown> | undefined;
  /** Called when the server has answered a request to share it. */
  onShared: ((isShared: boolean) => void) | undefined;
  /** Called when it is over: with whether the server has confirmed that. */
  onOver: ((confirmed: boolean) => void) | undefined;
  readonly settle: Settle;
  readonly reject: (error: unknown) => void;
  readonly #seat: Seat;

  constructor(
    seat: Seat,
    number: number,
    { lock, mode, of }: Wish,
    caller: Caller,
    answers: { readonly settle: Settle; readonly reject: (error: unknown) => void },
    isTry: boolean,
  ) {
    super(seat.service.context.parts, lock, seat.service.name);
    this.#seat = seat;
    this.number = number;
    this.mode = mode;
    this.of = of;
    this.caller = caller;
    this.settle = answers.settle;
    this.reject = answers.reject;
    this.isTry = isTry;
  }

  /** Of this attempt, for events: that of the session and a number. */
  get id(): string {
    return `${this.#seat.service.suffix}.${String(this.number)}`;
  }

  get hold(): Hold | undefined {
    const [hold] = this.holds.keys();
    return hold;
  }

  get valid(): boolean {
    return this.state === 'holds' && this.#seat.isValid;
  }

  get validUntil(): number {
    return this.#seat.validUntil;
  }

  get claim(): Claim {
    const { number, name, mode, of, caller, epoch, counter } = this;
    return [number, name, mode, caller.weight ?? 1, of, caller.data ?? null, epoch, counter];
  }

  nextFence(): bigint {
    return fenceOf(this.epoch, this.counter);
  }

  tell(): void {
    // The server keeps the metadata that it was told at first.
  }

  override lost(reason: string, loss?: Loss): void {
    this.shared(false);
    super.lost(reason, loss);
  }

  /** A request to share it was answered, or is over. */
  shared(isShared: boolean): void {
    this.onShared?.(isShared);
    this.onShared = undefined;
  }
}
