import { linked } from '../../util/abort.ts';
import { inBackground, pause } from '../../util/clock.ts';
import { LeaseView } from '../../kube/lease/lease-view.ts';
import type { Attempt, LockTarget } from './context.ts';
import { release } from './release.ts';

/** Removes the entries that the lost sessions of this process may have left in one lock. */
export class StaleEntryCleaner {
  readonly #target: LockTarget;
  readonly #closing: AbortSignal;
  readonly #onCleanupEnded: () => void;
  readonly #cleanups = new Set<Promise<void>>();

  constructor(target: LockTarget, closing: AbortSignal, onCleanupEnded: () => void) {
    this.#target = target;
    this.#closing = closing;
    this.#onCleanupEnded = onCleanupEnded;
  }

  get isIdle(): boolean {
    return this.#cleanups.size === 0;
  }

  /** Schedules the removal of the attempt's entry, if that may remain. */
  schedule(attempt: Attempt | undefined): void {
    if (!mayRemain(attempt)) return;
    inBackground(this.#target.context.deps.clock, () => {
      const cleanup = removeStaleEntry(this.#target, attempt, this.#closing).finally(() => {
        this.#cleanups.delete(cleanup);
        this.#onCleanupEnded();
      });
      this.#cleanups.add(cleanup);
    });
  }

  /** Resolves when the scheduled removals have ended. Once `closing` has aborted, they only finish their requests. */
  async drain(): Promise<void> {
    await Promise.allSettled(this.#cleanups);
  }
}

/** Whether the attempt has ended but its entry may still be in the lock's Lease. */
export function mayRemain(attempt: Attempt | undefined): attempt is Attempt {
  return attempt?.state === 'leaving' || attempt?.state === 'void';
}

/**
 * Removes the entry of a lost session after two TTLs plus the lock-delay, unless a waiter has already done so.
 * Otherwise the next process that wants the lock would wait a full TTL.
 */
export async function removeStaleEntry(
  target: LockTarget,
  attempt: Attempt,
  stop: AbortSignal,
): Promise<void> {
  const { context, spec } = target;
  const delay = 2 * attempt.session.ttl + Math.max(spec.lockDelay ?? 0, attempt.extendedLockDelay);
  // A session lists a limited number of abandoned attempts. Ending their waits with it bounds the timers too.
  const { signal, unlink } = linked([
    stop,
    attempt.state === 'void' ? attempt.session.retired : undefined,
  ]);
  await pause(context.deps.clock, delay * 1_000, signal);
  unlink();
  await removeUnusedEntry(target, attempt, stop);
}

/** Removes an entry on which no work relies, if it may remain. Retries until `stop` aborts, also without a session. */
export async function removeUnusedEntry(
  target: LockTarget,
  attempt: Attempt,
  stop: AbortSignal,
): Promise<void> {
  const { context, name } = target;
  if (!mayRemain(attempt) || stop.aborted) return;
  // The live session lists this attempt as abandoned. Other processes therefore already treat the entry as dead, so it
  // need not be removed.
  if (attempt.state === 'void' && !attempt.session.signal.aborted) return;
  // Use a new `LeaseView`, because the cached Lease may be older than the entry.
  const view = new LeaseView(context.api, name.lease, context.deps);
  await release({ ...target, view }, attempt, { stop });
}
