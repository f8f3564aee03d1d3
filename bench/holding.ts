import { monotonic } from '../harness/util/statistics.ts';
import { serve } from '../harness/process/worker.ts';

/**
 * Called in the worker: holds locks until the process is killed, or waits for locks and reports when each was granted.
 *
 * @param lock - acquires the lock with this name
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
