import type { Leasehold } from '../../client/leasehold.ts';
import type { CloseCause } from '../../client/shutdown.ts';
import type { HeldAll } from '../../primitives/hold/held-all.ts';
import type { LockAll } from '../../primitives/hold/lock-all.ts';
import { reasonOf } from '../../util/abort.ts';
import { endOfLock, storeEnd } from './stated-end.ts';

/** The internal state of a redlock `Lock`: the underlying leasehold locks and their expiry timer. */
export class HeldResources {
  /** Whether the locks have an expiry time, which can be extended. */
  readonly hasExpiry: boolean;
  readonly #client: Leasehold;
  readonly #held: HeldAll;
  /** When the duration ends, on the monotonic clock. */
  #endsAt = Infinity;
  /** Whether the client has closed, and has left the locks in place until the duration ends. */
  #isLeftBehind = false;
  #lastExtension: Promise<unknown> = Promise.resolve();
  #cancelExpiry: () => void = () => undefined;
  #stopListening: () => void = () => undefined;
  /** Set when a signal closes the client, and resolved at the release. */
  #drain: PromiseWithResolvers<void> | undefined;

  /**
   * @param duration - milliseconds after which the locks are released; undefined for no limit
   * @param onAbort - called when the locks are lost, the client closes, or the routine of `using()` throws
   */
  constructor(
    client: Leasehold,
    held: HeldAll,
    duration: number | undefined,
    onAbort: (reason: Error) => void,
  ) {
    this.#client = client;
    this.#held = held;
    this.hasExpiry = duration !== undefined;
    if (duration !== undefined) this.#expireAt(client.clock.now() + duration);
    const { signal } = held;
    const end = (): void => {
      if (!this.#drain && (this.#isLeftBehind || !held.valid)) this.#cleanUp();
      onAbort(reasonOf(signal));
    };
    if (signal.aborted) end();
    else signal.addEventListener('abort', end, { once: true });
  }

  /** Whether a shutdown has told the work of a lock from `acquire` to stop. */
  get isDraining(): boolean {
    return this.hasExpiry && this.#held.signal.aborted;
  }

  get isLost(): boolean {
    return this.#client.expiringLocks.isLost(this.#held);
  }

  /** The time until which the locks stay exclusive if no further renewal succeeds, in milliseconds since the epoch. */
  get safeUntil(): number {
    const { validFor } = this.#held;
    return validFor === 0 ? 0 : Math.floor(this.#client.clock.wall() + validFor);
  }

  /**
   * Keeps the locks when the client closes, because a redlock `Lock` has no abort signal that could stop its work. A
   * shutdown by signal waits for the release or the expiry. A call of `close()` may come from the holder, so it leaves
   * the locks behind instead.
   */
  holdThroughClose(locks: LockAll): void {
    const { shutdown } = this.#client;
    if (!this.#held.valid) return;
    const onClose = (cause: CloseCause): void => {
      if (cause === 'call') {
        this.#leaveBehind();
        return;
      }
      this.#drain ??= Promise.withResolvers();
      const { promise } = this.#drain;
      // The client keeps the locks of a running callback, and names them if it waits for long. A loss is not
      // reported here: `release()` reports it.
      locks
        .runHolding(
          () => Promise.resolve(this.#held),
          () => promise,
        )
        .catch(() => undefined);
    };
    shutdown.listeners.add(onClose);
    this.#stopListening = () => shutdown.listeners.delete(onClose);
  }

  /**
   * Sets the expiry to `duration` from now, if there is one. Resolves with false if the locks are no longer held.
   *
   * @throws LeaseholdError if the API server rejects the write permanently
   */
  extend(duration: number): Promise<boolean> {
    if (!this.hasExpiry) return Promise.resolve(true);
    // Concurrent extensions would keep overwriting each other's end.
    const extension = this.#lastExtension.then(() => this.#held.valid && this.#extend(duration));
    this.#lastExtension = extension.catch(() => undefined);
    return extension;
  }

  async #extend(duration: number): Promise<boolean> {
    let isStored = false;
    // The locks must not expire during a slow write.
    this.#cancelExpiry();
    try {
      isStored = await storeEnd(this.#client, this.#held, endOfLock(duration));
      return isStored;
    } finally {
      const endsAt = isStored ? this.#client.clock.now() + duration : this.#endsAt;
      if (this.#held.valid) this.#expireAt(endsAt);
    }
  }

  /** Releases the locks. Resolves with false if they had expired or were lost. */
  async release(): Promise<boolean> {
    const wasHeld = this.#isLeftBehind ? this.#client.clock.now() < this.#endsAt : this.#held.valid;
    this.#cleanUp();
    await this.#held.release();
    return wasHeld;
  }

  #expireAt(endsAt: number): void {
    this.#cancelExpiry();
    this.#endsAt = endsAt;
    const delay = Math.max(0, endsAt - this.#client.clock.now());
    this.#cancelExpiry = this.#client.clock.schedule(delay, () => void this.release());
  }

  #leaveBehind(): void {
    this.#isLeftBehind = this.#held.valid;
    for (const entry of this.#client.expiringLocks.entriesOf(this.#held)) entry.outliveClient();
    this.#cleanUp();
  }

  #cleanUp(): void {
    this.#cancelExpiry();
    this.#stopListening();
    this.#drain?.resolve();
  }
}
