import { firstAbort } from '../../../util/abort.ts';
import type { CachedLock } from '../../cache/lock-store.ts';
import type { Context } from '../../context.ts';
import type { Controller } from '../controller.ts';

/**
 * Settles a lock whenever it changes and still has an entry of a dead session. That happens when a request that the
 * process sent before it died arrives late. There is no work queue, because the settler serializes the runs of each lock.
 */
export class LockController implements Controller<CachedLock> {
  readonly #context: Context;

  constructor(context: Context) {
    this.#context = context;
  }

  async run(signal: AbortSignal): Promise<void> {
    this.#context.lockStore.subscribe((_, lock) => {
      if (lock) void this.reconcile(lock);
    }, signal);
    await firstAbort(signal);
  }

  /** Removes the entries of dead sessions from the lock, and grants it to the next waiters. */
  async reconcile(lock: CachedLock): Promise<void> {
    const { settler } = this.#context;
    if (settler.needsSettling(lock)) await settler.settle(lock);
  }
}
