import { AsyncLocalStorage } from 'node:async_hooks';
import { closed } from '../../util/errors.ts';
import { resultOf } from '../../util/work-result.ts';
import { Hold, type Held } from './held.ts';

/**
 * The locks that the enclosing `run()` calls hold. The key is `Lock.holdKey` for a lock, and the `Held` object itself
 * for a semaphore.
 */
export const enclosingHolds = new AsyncLocalStorage<ReadonlyMap<unknown, Held>>();

/**
 * Runs the `work` callback of a `run()` call. Records the held locks in {@link enclosingHolds} for nested calls, and
 * makes the client's `close()` wait for the work.
 */
export async function runInside<T>(
  holds: ReadonlyMap<unknown, Held>,
  work: () => T | Promise<T>,
): Promise<T> {
  // Skip the lock of a reentrant call, because the enclosing `run()` has already registered that lock.
  const own = new Map([...holds].filter((one): one is [unknown, Hold] => one[1] instanceof Hold));
  for (const held of own.values()) {
    // The lock may have been lost since it was granted, or released because the client was closed.
    if (!held.valid) throw held.loss ?? closed();
  }
  // Drop the locks that are no longer held. Otherwise a chain of `run()` calls, each started inside the previous call,
  // would leak memory.
  const enclosing = [...(enclosingHolds.getStore() ?? [])].filter(([, held]) => held.valid);
  const working = enclosingHolds.run(new Map([...enclosing, ...own]), () => resultOf(work));
  for (const held of own.values()) held.attachWork(working);
  const result = await working;
  for (const held of own.values()) {
    // Throw if the lock was lost during the work. Reading `valid` checks the clock, which detects a loss even if a
    // blocked event loop has delayed the timers.
    if (!held.valid && held.loss) throw held.loss;
  }
  return result;
}
