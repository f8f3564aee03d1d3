import { AsyncLocalStorage } from 'node:async_hooks';
import { closed } from '../../util/errors.ts';
import { resultOf } from '../../util/work-result.ts';
import { Hold, type Held } from './held.ts';

/** The holds of the `run` calls around the current code: of a lock by its place, of a semaphore by itself. */
export const inside = new AsyncLocalStorage<ReadonlyMap<unknown, Held>>();

/**
 * Runs the work of a `run` call. Code that it calls finds its holds by {@link inside}, and closing the client waits for it.
 */
export async function runInside<T>(
  holds: ReadonlyMap<unknown, Held>,
  work: () => T | Promise<T>,
): Promise<T> {
  // A reentrant call shares the hold of the `run` around it, which is known already.
  const own = new Map([...holds].filter((one): one is [unknown, Hold] => one[1] instanceof Hold));
  for (const held of own.values()) {
    // It may have been lost since it was granted, or released as the client is closed.
    if (!held.valid) throw held.loss ?? closed();
  }
  // Work that has ended may have begun this work, which may begin the next: that chain would never be freed.
  const around = [...(inside.getStore() ?? [])].filter(([, held]) => held.valid);
  const working = inside.run(new Map([...around, ...own]), () => resultOf(work));
  for (const held of own.values()) held.occupy(working);
  const result = await working;
  for (const held of own.values()) {
    // Asked before the release: a stalled event loop may not have noticed the loss yet.
    if (!held.valid && held.loss) throw held.loss;
  }
  return result;
}
