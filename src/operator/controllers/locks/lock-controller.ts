import { firstAbort } from '../../../util/abort.ts';
import type { CachedLock } from '../../cache/lock-store.ts';
import type { Context } from '../../context.ts';
import type { Controller } from '../controller.ts';

/**
 * Removes dead sessions from a lock whenever the lock changes. A request of a dead process can arrive late, and add the
 * dead session to a lock again. No work queue is needed, because the `Settler` serializes the updates of each lock.
 */
export class LockController implements Controller<CachedLock> {
  readonly #context: Context;

  constructor(context: Context) {
    this.#context = context;
  }

  async run(signal: AbortSignal): Promise<void> {
    this.#context.lockStore.subscribe((before, lock) => {
      if (before) this.#context.settler.observeChange(before, lock);
      if (lock) void this.reconcile(lock);
    }, signal);
    await firstAbort(signal);
  }

  /** Removes the entries of dead sessions from the lock, and grants the lock to the next waiters. */
  async reconcile(lock: CachedLock): Promise<void> {
    const { settler, monitor } = this.#context;
    if (settler.needsSettling(lock)) await monitor.reconcile('locks', () => settler.settle(lock));
  }
}
