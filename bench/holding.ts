import { monotonic } from '../harness/util/statistics.ts';
import { serve } from '../harness/process/worker.ts';

/**
 * In the worker: holds locks until it is killed, or waits for them and says when it was granted each.
 *
 * @param lock - waits for the lock of this name
 */
export function serveLocks(
  lock: (name: string) => Promise<unknown>,
  stop: () => Promise<void>,
): void {
  const granted = new Map<string, Promise<number>>();
  serve({
    async hold(name: string) {
      await lock(name);
    },
    wait(name: string) {
      granted.set(name, lock(name).then(monotonic));
    },
    granted: (name: string) => granted.get(name),
    stop,
  });
}
