import type { Clock } from '../../util/clock.ts';
import { LeaseholdError } from '../../util/errors.ts';
import type { LeaseholdEvent, Observer } from '../../util/events.ts';
import type { Parts } from '../../util/parts.ts';
import type { Mode } from '../../protocol/mode.ts';
import { withUntil } from '../../protocol/metadata.ts';
import type { Attempt } from './context.ts';
import { Hold, type HoldOwner } from './held.ts';
import type { Caller } from './until-held.ts';

export type How = Extract<LeaseholdEvent, { type: 'acquired' }>['how'];

/** How a loss is reported: to observers, and in the error of each caller. */
export interface Loss {
  readonly event: LeaseholdEvent;
  readonly message: string;
}

/**
 * What this process has of a lock: an entry in its record, or a grant of a lock server. One caller or several hold by it,
 * or the member of a group. They learn from it that somebody asks for the lock, or that it is lost.
 */
export abstract class ProcessHold {
  readonly name: string;
  /** The lock server that has the lock; undefined if it is a Lease. */
  readonly server: string | undefined;
  readonly clock: Clock;
  readonly observe: Observer;
  /** Who holds by it, in the order in which they came, with the metadata of each. */
  readonly holds = new Map<Hold, string | undefined>();
  #request: LeaseholdError | undefined;
  /** Made when first wanted, as most are not. */
  #requested: AbortController | undefined;

  constructor({ clock, observe }: Parts, name: string, server?: string) {
    this.name = name;
    this.server = server;
    this.clock = clock;
    this.observe = observe;
  }

  /** Of the attempt, for events. */
  abstract get id(): string;
  abstract get mode(): Mode;
  /** Whether the process still has it, by its own clock. */
  abstract get valid(): boolean;
  /** When it is lost unless it is confirmed again, by the clock of this process. */
  abstract get validUntil(): number;
  abstract nextFence(): bigint;
  /** Shows people the metadata of the first of {@link holds}, after a change of that. */
  abstract tell(): void;

  /** By which a record names it; undefined if a lock server has it. */
  get attempt(): Attempt | undefined {
    return undefined;
  }

  /** For events: which lock it is, and where. */
  get about(): { lock: string; server?: string; attempt: string } {
    const { name: lock, server, id: attempt } = this;
    return server === undefined ? { lock, attempt } : { lock, server, attempt };
  }

  /** Lets a caller hold by it. The hold `before` ends when this one begins. */
  give<S extends ProcessHold>(
    this: S,
    owner: HoldOwner<S>,
    caller: Caller,
    how: How,
    before?: Hold<S>,
  ): Hold<S> {
    if (before) this.holds.delete(before);
    const hold = new Hold(this, owner);
    this.holds.set(hold, caller.data);
    this.tell();
    // Only now: a caller that hears of it may ask for the lock at once.
    before?.released(true);
    const { fence, acquiredAt } = hold;
    const waitedMs = acquiredAt - caller.since;
    caller.observe({ type: 'acquired', ...this.about, fence, waitedMs, how });
    caller.context.forget();
    return hold;
  }

  /** The metadata says when this hold ends at the latest. */
  showEnd(hold: Hold, inMs: number): void {
    this.holds.set(hold, withUntil(this.holds.get(hold), this.clock.wall() + inMs));
    this.tell();
  }

  get isAskedFor(): boolean {
    return this.#request !== undefined;
  }

  /** Aborts when somebody asks for the lock; see `Lock.requestRelease`. */
  get releaseRequested(): AbortSignal {
    this.#requested ??= new AbortController();
    if (this.#request) this.#requested.abort(this.#request);
    return this.#requested.signal;
  }

  /** Somebody asks for the lock. Only the first request counts. */
  askedFor(reason: string): void {
    if (this.#request) return;
    const why = reason === '' ? '' : `: ${reason}`;
    this.#request = new LeaseholdError('ABORTED', `somebody asks for lock ${this.name}${why}`);
    this.observe({ type: 'release-requested', ...this.about, reason });
    this.#requested?.abort(this.#request);
  }

  /** The process has lost it, so all work under it has to stop. */
  lost(reason: string, { event, message } = this.#lossOfLock(reason)): void {
    const holds = [...this.holds.keys()];
    this.holds.clear();
    holds[0]?.inWork(() => this.observe(event));
    for (const hold of holds) hold.lose(new LeaseholdError('LOST', message));
  }

  #lossOfLock(reason: string): Loss {
    return {
      event: { type: 'lost', ...this.about, reason },
      message: `lock ${this.name} was lost: ${reason}; stop the work that it protects`,
    };
  }
}
