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

  /** See {@link HolderEntry.outliveClient}. */
  outliveClient(): void {
    this.#entry.outliveClient();
  }
}
