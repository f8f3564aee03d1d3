/** How soon one call needs its result. */
export interface CallLimits {
  /** When the call times out, on the monotonic clock. */
  readonly dueAt?: number | undefined;
  /** Whether the call has neither a timeout nor a signal. */
  readonly isUnlimited?: boolean;
  /** Whether the same `lockAll()` call already holds a lock. Under overload, it then goes before new calls. */
  readonly isFollowUp?: boolean | undefined;
}

/**
 * How soon the callers that depend on a request or a wait need it. It changes as they come and go. Only the transport
 * and the backoff of joins read it, and all other code passes it on.
 */
export class Urgency {
  readonly #calls: () => Iterable<CallLimits>;

  /** @param calls - returns the current calls, in the order in which they are served */
  constructor(calls: () => Iterable<CallLimits>) {
    this.#calls = calls;
  }

  static of(call: CallLimits): Urgency {
    return new Urgency(() => [call]);
  }

  /** For work without a deadline, which can wait for as long as `condition` holds. */
  static unlimitedWhile(condition: () => boolean): Urgency {
    return new Urgency(() => [{ isUnlimited: condition() }]);
  }

  static combine(parts: () => Iterable<Urgency>): Urgency {
    return new Urgency(function* () {
      for (const part of parts()) yield* part.#calls();
    });
  }

  /** Whether no caller has a timeout or a signal. */
  get canWait(): boolean {
    return [...this.#calls()].every(({ isUnlimited }) => isUnlimited);
  }

  /** The deadline of the caller that is served next, or Infinity. */
  get dueAt(): number {
    const [next] = this.#calls();
    return next?.dueAt ?? Infinity;
  }

  get earliestDueAt(): number {
    return [...this.#calls()].reduce((min, { dueAt = Infinity }) => Math.min(min, dueAt), Infinity);
  }

  /** Whether the caller that is served next already holds a lock. */
  get isFollowUp(): boolean {
    const [next] = this.#calls();
    return next?.isFollowUp ?? false;
  }
}

/** A call that does not wait, such as a try or the run of a job. */
export const DUE_AT_ONCE: CallLimits = { dueAt: -Infinity };

export const IMMEDIATE = Urgency.of(DUE_AT_ONCE);
/** A caller without a deadline, whose signal may abort at any time. */
export const ABORTABLE = Urgency.of({});
export const UNLIMITED = Urgency.of({ isUnlimited: true });
