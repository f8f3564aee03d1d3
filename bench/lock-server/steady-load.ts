import { setTimeout as sleep } from 'node:timers/promises';
import { PARTITIONS, partitionOf } from '../../src/lock-server/server/messages.ts';
import { monotonic } from '../../harness/util/statistics.ts';
import { serve } from '../../harness/process/worker.ts';

const pauseMilliseconds = 2;
/** Delay before a caller retries a failed call. */
const retryMilliseconds = 25;
const pollMilliseconds = 5;

/** A lock that this process holds. */
interface Hold {
  readonly valid: boolean | Promise<boolean>;
  release(): Promise<unknown>;
}

/** The statistics since the previous report. */
export interface SteadyReport {
  /** The longest time to acquire or to release an uncontended lock, in milliseconds. */
  readonly longest: number;
  /** How many of the permanently held locks were lost. */
  readonly lost: number;
  /** The number of calls that had to be retried. */
  readonly failed: number;
}

/** Returns one lock name for each lock server partition. The third-party systems are measured with the same names. */
function names(prefix: string): string[] {
  const found = new Map<number, string>();
  for (let number = 0; found.size < PARTITIONS; number += 1) {
    const name = `${prefix}-${number}`;
    found.set(partitionOf(name), name);
  }
  return [...found.values()];
}

/**
 * Runs a constant load in the worker process. Each of 16 callers repeatedly acquires and releases its own uncontended
 * lock. The process also holds 16 other locks permanently.
 *
 * @param acquire - acquires a lock without a timeout
 */
export function serveSteadyLoad(
  acquire: (name: string) => Promise<Hold>,
  stop: () => Promise<unknown>,
): void {
  const kept = new Map<string, Hold>();
  /** Maps each caller's lock name to the start time of the latest successful acquisition. */
  const requestedAt = new Map<string, number>();
  let working: Promise<unknown> = Promise.resolve();
  let isOver = false;
  let longest = 0;
  let failed = 0;

  const retry = async <T>(call: () => T | Promise<T>): Promise<T> => {
    for (;;) {
      try {
        return await call();
      } catch {
        failed += 1;
        await sleep(retryMilliseconds);
      }
    }
  };
  const keep = async (name: string): Promise<void> => {
    kept.set(name, await retry(() => acquire(name)));
  };
  const work = async (name: string): Promise<void> => {
    while (!isOver) {
      const start = monotonic();
      const held = await retry(() => acquire(name));
      longest = Math.max(longest, monotonic() - start);
      requestedAt.set(name, start);
      // Measure `release()` too. If the server dies now, the caller is blocked in `release()` and not in the next
      // `acquire()`.
      const releasedAt = monotonic();
      await retry(() => held.release());
      longest = Math.max(longest, monotonic() - releasedAt);
      await sleep(pauseMilliseconds);
    }
  };

  serve({
    async begin() {
      for (const name of names('kept')) await keep(name);
      working = Promise.all(names('taken').map(work));
    },
    /**
     * Resolves when every caller has completed an acquisition that started after this call. All locks then work again.
     */
    async granted() {
      const start = monotonic();
      while (requestedAt.size < PARTITIONS || Math.min(...requestedAt.values()) < start) {
        await sleep(pollMilliseconds);
      }
    },
    async told() {
      let lost = 0;
      for (const [name, held] of kept) {
        if (await retry(() => held.valid)) continue;
        lost += 1;
        await held.release();
        await keep(name);
      }
      const told: SteadyReport = { longest, lost, failed };
      [longest, failed] = [0, 0];
      return told;
    },
    async stop() {
      isOver = true;
      await working;
      await stop();
    },
  });
}
