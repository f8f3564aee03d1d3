import {
  estimateServerTime,
  expiryMetadata,
  parseExpiry,
  TOLERANCE_MS,
  type Expiry,
} from '../../protocol/expiry.ts';
import { formatMetadata } from '../../protocol/metadata.ts';
import { UNWANTED } from '../../util/abort.ts';
import type { Attempt, LockContext, LockTarget } from './context.ts';
import { writeData } from './own-entry.ts';

export function serverNow({ api, deps }: LockContext): number {
  return estimateServerTime(api.serverTime(), deps.clock.wall());
}

/** Stores the {@link Expiry} of a holder entry. Local callers that hold the lock in turn share it. */
export class ExpiryPublisher {
  readonly #target: LockTarget;
  readonly #attempt: Attempt;
  readonly #stopped = new AbortController();
  /** Undefined while a write may still change it. */
  #stored: Expiry | undefined;
  #lastWrite: Promise<unknown> = Promise.resolve();

  constructor(target: LockTarget, attempt: Attempt) {
    this.#target = target;
    this.#attempt = attempt;
    this.#stored = parseExpiry(attempt.data);
  }

  /** Milliseconds until the stored end. */
  get leftMs(): number {
    return (this.#stored?.endsAt ?? -Infinity) - serverNow(this.#target.context);
  }

  /** Whether the holder may rely on the stored end for this long from now. */
  covers(durationMs: number): boolean {
    return this.leftMs + TOLERANCE_MS >= durationMs;
  }

  /**
   * Stores an end that is `durationMs` from now. Resolves with false if the entry has ended first.
   *
   * @throws LeaseholdError if the API server rejects the write permanently
   */
  async publish(durationMs: number, lockDelay: number): Promise<boolean> {
    const expiry = { endsAt: serverNow(this.#target.context) + durationMs, lockDelay };
    const data = formatMetadata(expiryMetadata(expiry));
    this.#stored = undefined;
    this.#attempt.extendedLockDelay = Math.max(this.#attempt.extendedLockDelay, lockDelay);
    const write = this.#lastWrite.then(() =>
      writeData(this.#target, this.#attempt, data, this.#stopped.signal),
    );
    const ended = write.catch(() => undefined);
    this.#lastWrite = ended;
    const isStored = await write;
    if (isStored && this.#lastWrite === ended) this.#stored = expiry;
    return isStored;
  }

  stop(): void {
    this.#stopped.abort(UNWANTED);
  }
}
