import { setImmediate } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

const MAX_ROUNDS = 50;

/** Forces a garbage collection. */
export function collectGarbage(): void {
  setFlagsFromString('--expose-gc');
  (runInNewContext('gc') as () => void)();
}

/** Whether the object can be garbage-collected. */
export async function isCollected(object: WeakRef<object>): Promise<boolean> {
  for (let round = 0; round < MAX_ROUNDS && object.deref(); round += 1) {
    // `deref` keeps the object alive until the end of the current event loop turn.
    await setImmediate();
    collectGarbage();
  }
  await setImmediate();
  return object.deref() === undefined;
}
