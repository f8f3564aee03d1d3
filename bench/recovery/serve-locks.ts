import { monotonic } from '../../harness/util/statistics.ts';
import { serve } from '../../harness/process/worker.ts';

/**
 * Serves the benchmark's remote calls in a worker process. `hold` acquires and keeps a lock. `wait` joins the queue of
 * a lock. `granted` returns the time of the grant.
 *
 * @param lock - acquires the named lock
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
