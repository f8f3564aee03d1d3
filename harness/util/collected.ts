import { setImmediate } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

const MOST_ROUNDS = 50;

/** Frees the memory that nobody uses. */
export function collectGarbage(): void {
  setFlagsFromString('--expose-gc');
  (runInNewContext('gc') as () => void)();
}

/** Whether nothing keeps the object alive. */
export async function isCollected(object: WeakRef<object>): Promise<boolean> {
  for (let round = 0; round < MOST_ROUNDS && object.deref(); round += 1) {
    // What was asked of a WeakRef lives on for this turn.
    await setImmediate();
    collectGarbage();
  }
  await setImmediate();
  return object.deref() === undefined;
}
