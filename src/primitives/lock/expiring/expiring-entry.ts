import {
  estimateServerTime,
  expiryMetadata,
  parseExpiry,
  TOLERANCE_MS,
  type Expiry,
} from '../../../protocol/expiry.ts';
import { formatMetadata } from '../../../protocol/metadata.ts';
import type { LockContext } from '../context.ts';
import type { HolderEntry } from '../holder-entry.ts';

export function serverNow({ api, deps }: LockContext): number {
  return estimateServerTime(api.serverTime(), deps.clock.wall());
}

/** A holder entry that states its {@link Expiry}. Local callers that hold the lock in turn share it. */
export class ExpiringEntry {
  readonly #context: LockContext;
  readonly #entry: HolderEntry;
  /** Undefined while a write may still change it. */
  #stored: Expiry | undefined;
  #lastWrite: Promise<unknown> = Promise.resolve();
  #wasReliedOn = false;

  constructor(context: LockContext, entry: HolderEntry) {
    this.#context = context;
    this.#entry = entry;
    this.#stored = parseExpiry(entry.attempt.data);
  }

  /** Milliseconds until the stored end. */
  get leftMs(): number {
    return (this.#stored?.endsAt ?? -Infinity) - serverNow(this.#context);
  }

  /** Whether the holder may rely on the stored end for this long from now. */
  covers(durationMs: number): boolean {
    return this.leftMs + TOLERANCE_MS >= durationMs;
  }

  /** Whether the stored end is `durationMs` from now, and has at least this lock-delay. */
  states(durationMs: number, lockDelay: number): boolean {
    const hasDelay = (this.#stored?.lockDelay ?? 0) >= lockDelay;
    return hasDelay && Math.abs(this.leftMs - durationMs) <= TOLERANCE_MS;
  }

  /**
   * Stores an end that is `durationMs` from now. Resolves with false if the entry has ended first.
   *
   * @throws LeaseholdError if the API server rejects the write permanently
   */
  async publish(durationMs: number, lockDelay: number): Promise<boolean> {
    const expiry = { endsAt: serverNow(this.#context) + durationMs, lockDelay };
    const data = formatMetadata(expiryMetadata(expiry));
    const { attempt } = this.#entry;
    this.#stored = undefined;
    attempt.extendedLockDelay = Math.max(attempt.extendedLockDelay, lockDelay);
    const write = this.#lastWrite.then(() => this.#entry.writeData(data));
    const ended = write.catch(() => undefined);
    this.#lastWrite = ended;
    const isStored = await write;
    if (isStored && this.#lastWrite === ended) this.#stored = expiry;
    return isStored;
  }

  /** Call this before a caller gets the lock, in the same turn as the check that the lock is valid. */
  markReliedOn(): void {
    this.#wasReliedOn = true;
  }

  /**
   * Removes the entry of a lost session, unless a caller has relied on it. A write without a response may have stored a
   * distant end, until which others would wait.
   */
  async removeIfUnused(stop: AbortSignal): Promise<void> {
    if (!this.#wasReliedOn) await this.#entry.removeUnused(stop);
  }

  /** See {@link HolderEntry.outliveClient}. */
  outliveClient(): void {
    this.#entry.outliveClient();
  }
}
