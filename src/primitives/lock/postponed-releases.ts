/**
 * A holder learns of a release request of its own process before that request is written. If it released at once, its
 * work could queue again before the caller of `requestRelease()`, and the write could ask the next holder.
 */
import { unlessAborted } from '../../util/abort.ts';
import { pause, type Clock } from '../../util/clock.ts';

/** A request that hangs must not keep the lock from its waiters, or the process from closing. */
const MAX_DELAY_MS = 5_000;
/**
 * The caller's time to queue through the sidecar, or in the Lease if it wants another mode. It is a multiple of the
 * request's duration, so that no release waits for a timer in a `TestCluster`, whose requests take no time.
 */
const HEAD_START = { factor: 3, maxMs: 100 };

/** Returns a function that waits for as long as the request takes, plus a head start. A failure ends the wait. */
export function postponeAfter(request: Promise<unknown>, clock: Clock): () => Promise<void> {
  const sentAt = clock.now();
  const duration = request.then(
    () => clock.now() - sentAt,
    () => 0,
  );
  return async () => {
    const since = clock.now();
    const timeout = new AbortController();
    const cancelTimeout = clock.schedule(MAX_DELAY_MS, () => timeout.abort());
    const durationMs = (await unlessAborted(duration, timeout.signal)) ?? 0;
    const headStartMs = Math.min(HEAD_START.factor * durationMs, HEAD_START.maxMs);
    const remainingMs = durationMs + headStartMs - (clock.now() - since);
    if (remainingMs > 0) await pause(clock, remainingMs, timeout.signal);
    cancelTimeout();
  };
}

/** The postponed releases of a process. A try waits for them, because their holders have already yielded. */
export class PostponedReleases {
  readonly #byLease = new Map<string, Promise<void>>();

  track<T>(lease: string, releasing: Promise<T>): Promise<T> {
    const all = Promise.allSettled([this.#byLease.get(lease), releasing]).then(() => {
      if (this.#byLease.get(lease) === all) this.#byLease.delete(lease);
    });
    this.#byLease.set(lease, all);
    return releasing;
  }

  /** Resolves when the postponed releases of this lock have ended. Undefined if there are none. */
  of(lease: string): Promise<void> | undefined {
    return this.#byLease.get(lease);
  }
}
