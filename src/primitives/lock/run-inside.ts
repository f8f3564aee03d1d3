import { AsyncLocalStorage } from 'node:async_hooks';
import { closed } from '../../util/errors.ts';
import { resultOf } from '../../util/work-result.ts';
import { Hold, type Held } from './held.ts';

/**
 * The holds of the `run()` calls that enclose the current code. The key is `Lock.holdKey` for a lock, and the hold
 * itself for a semaphore.
 */
export const enclosingHolds = new AsyncLocalStorage<ReadonlyMap<unknown, Held>>();

/**
 * Runs the work of a `run()` call. Registers the holds in {@link enclosingHolds} for nested calls, and makes the
 * client's `close()` wait for the work.
 */
export async function runInside<T>(
  holds: ReadonlyMap<unknown, Held>,
  work: () => T | Promise<T>,
): Promise<T> {
  // Skip the hold of a reentrant call: the enclosing `run()` has already registered it.
  const own = new Map([...holds].filter((one): one is [unknown, Hold] => one[1] instanceof Hold));
  for (const held of own.values()) {
    // The lock may have been lost since it was granted, or released because the client was closed.
    if (!held.valid) throw held.loss ?? closed();
  }
  // Drop holds that have ended. Otherwise memory would leak if each `run()` call starts the next one.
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
