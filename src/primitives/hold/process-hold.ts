import type { Clock } from '../../util/clock.ts';
import { spanText } from '../../util/duration.ts';
import { LeaseholdError } from '../../util/errors.ts';
import { explainedError, type Explanation } from '../../util/explanation.ts';
import type { LeaseholdEvent, Observer } from '../../util/events.ts';
import type { Deps } from '../../util/deps.ts';
import type { Mode } from '../../protocol/mode.ts';
import type { Attempt } from '../../session/session.ts';
import { Hold, type HoldOwner } from './hold.ts';
import type { Caller } from './backend.ts';

export type AcquiredHow = Extract<LeaseholdEvent, { type: 'acquired' }>['how'];

export const THIS_PROCESS = 'another call of this process';

/** Returns text for error messages, which says how long another caller in this process has held the lock. */
export function describeLocalHold({ acquiredAt, entry }: Hold): string {
  return `held by ${THIS_PROCESS} for ${spanText(entry.clock.now() - acquiredAt)}`;
}

/** The event and the error message that report the loss of a lock. */
export interface LossReport extends Explanation {
  readonly event: LeaseholdEvent;
}

/**
 * A lock that this process holds, either through an entry in the lock's Lease or through a lock server. One or more
 * callers, or a group membership, share this object. The object notifies them if the lock is lost, or if somebody asks
 * them to release the lock.
 */
export abstract class ProcessHold {
  readonly name: string;
  /** The lock server that manages the lock. Undefined if the lock is a Lease. */
  readonly server: string | undefined;
  readonly deps: Deps;
  readonly clock: Clock;
  readonly observe: Observer;
  /** Maps each caller's `Hold` to that caller's metadata, in order of arrival. */
  readonly holds = new Map<Hold, string | undefined>();
  #request: LeaseholdError | undefined;
  /** Created lazily, because most callers never read the signal. */
  #requested: AbortController | undefined;

  constructor(deps: Deps, name: string, server?: string) {
    this.name = name;
    this.server = server;
    this.deps = deps;
    this.clock = deps.clock;
    this.observe = deps.observe;
  }

  /** The attempt id, used in events. */
  abstract get id(): string;
  abstract get mode(): Mode;
  /** Whether the process still holds the lock, by its own clock. */
  abstract get valid(): boolean;
  /** When the lock is lost unless it is renewed, on the clock of this process. */
  abstract get validUntil(): number;
  /** After a loss: the earliest time at which another process may get the lock, on the clock of this process. */
  abstract get takeoverAt(): number;
  abstract nextFence(): bigint;
  /**
   * Publishes the metadata of the first caller in {@link holds}. Called whenever the first caller or its expiry may
   * have changed.
   */
  abstract publishMetadata(): void;

  /** The attempt that the lock's Lease lists as the holder. Undefined for a lock on a lock server. */
  get attempt(): Attempt | undefined {
    return undefined;
  }

  /** The fields that identify this lock and attempt in events. */
  get eventFields(): { lock: string; server?: string; attempt: string } {
    const { name: lock, server, id: attempt } = this;
    return server === undefined ? { lock, attempt } : { lock, server, attempt };
  }

  /** Completes an event that every call emits. Spreading {@link eventFields} into it would take several times as long. */
  withServer<E extends LeaseholdEvent>(event: E & { server?: string }): E {
    if (this.server !== undefined) event.server = this.server;
    return event;
  }

  /**
   * Creates a `Hold` (a handle to the lock) for a caller. `before` is the previous `Hold`, if the new `Hold` replaces
   * one.
   */
  createHold<S extends ProcessHold>(
    this: S,
    owner: HoldOwner<S>,
    caller: Caller,
    how: AcquiredHow,
    before?: Hold<S>,
  ): Hold<S> {
    if (before) this.holds.delete(before);
    const hold = new Hold(this, owner);
    this.holds.set(hold, caller.data);
    // A downgrade continues the call that got the write lock.
    const since = how === 'downgraded' ? before?.acquiredAt : undefined;
    const origin = since === undefined ? caller : { since, scopes: caller.scopes };
    hold.register(origin, since ?? hold.acquiredAt);
    this.publishMetadata();
    // Emit the `released` event only after the new `Hold` is registered, because a listener may request the lock
    // immediately.
    before?.reportReleased(true);
    const { fence, acquiredAt } = hold;
    const waitedMs = acquiredAt - caller.since;
    const { name: lock, id: attempt } = this;
    caller.observe(this.withServer({ type: 'acquired', lock, attempt, fence, waitedMs, how }));
    caller.context.forget();
    return hold;
  }

  get isReleaseRequested(): boolean {
    return this.#request !== undefined;
  }

  /** Aborts when somebody asks this process to release the lock; see `Lock.requestRelease`. */
  get releaseRequested(): AbortSignal {
    this.#requested ??= new AbortController();
    if (this.#request) this.#requested.abort(this.#request);
    return this.#requested.signal;
  }

  /** Handles a request to release the lock. Later requests are ignored. */
  onReleaseRequested(reason: string): void {
    if (this.#request) return;
    const why = reason === '' ? '' : `: ${reason}`;
    this.#request = new LeaseholdError(
      'ABORTED',
      `this process was asked to release lock ${this.name}${why}`,
    );
    this.observe({ type: 'release-requested', ...this.eventFields, reason });
    this.#requested?.abort(this.#request);
  }

  /** Notifies all callers that the lock is lost, so that their work stops. */
  lost(reason: string, { event, ...why } = this.#lossOfLock(reason)): void {
    const holds = [...this.holds.keys()];
    this.holds.clear();
    holds[0]?.callbacks.scope.inContext(() => {
      if (event.type === 'lost') this.deps.tracing?.endHolds(holds, 'LOST');
      this.observe(event);
    });
    for (const hold of holds) hold.lose(explainedError('LOST', why));
  }

  #lossOfLock(reason: string): LossReport {
    const [oldest] = this.holds.keys();
    const heldMs = oldest ? this.clock.now() - oldest.acquiredAt : 0;
    return {
      event: { type: 'lost', ...this.eventFields, reason, heldMs },
      cause: `lock ${this.name} was lost: ${reason}`,
      remedy: 'stop the work that it protects',
    };
  }
}
