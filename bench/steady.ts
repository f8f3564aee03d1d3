import { setTimeout as sleep } from 'node:timers/promises';
import { PARTITIONS, partitionOf } from '../src/lock-server/server/messages.ts';
import { monotonic } from '../harness/util/statistics.ts';
import { serve } from '../harness/process/worker.ts';

const pauseMilliseconds = 2;
/** Before a caller repeats what has failed. */
const retryMilliseconds = 25;
const pollMilliseconds = 5;

/** A lock that this process holds. */
interface Hold {
  readonly valid: boolean | Promise<boolean>;
  release(): Promise<unknown>;
}

/** What has happened since the last call. */
export interface Told {
  /** Milliseconds that the longest wait for a free lock, or for its release, took. */
  readonly longest: number;
  /** Of the locks that are held all the time. */
  readonly lost: number;
  /** Calls that had to be repeated. */
  readonly failed: number;
}

/** One name in each part of a lock server. Others get the same names. */
function names(prefix: string): string[] {
  const found = new Map<number, string>();
  for (let number = 0; found.size < PARTITIONS; number += 1) {
    const name = `${prefix}-${String(number)}`;
    found.set(partitionOf(name), name);
  }
  return [...found.values()];
}

/**
 * In the worker: 16 callers that take free locks without pause, each its own one, while the process holds 16 others.
 *
 * @param acquire - waits for the lock for as long as it takes
 */
export function steady(
  acquire: (name: string) => Promise<Hold>,
  stop: () => Promise<unknown>,
): void {
  const kept = new Map<string, Hold>();
  /** For each caller, when it asked for the lock that it was granted last. */
  const askedAt = new Map<string, number>();
  let working: Promise<unknown> = Promise.resolve();
  let isOver = false;
  let longest = 0;
  let failed = 0;

  const insist = async <T>(call: () => T | Promise<T>): Promise<T> => {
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
    kept.set(name, await insist(() => acquire(name)));
  };
  const work = async (name: string): Promise<void> => {
    while (!isOver) {
      const start = monotonic();
      const held = await insist(() => acquire(name));
      longest = Math.max(longest, monotonic() - start);
      askedAt.set(name, start);
      // The server may as well die now: then this caller would not see the wait for the next one.
      const releasedAt = monotonic();
      await insist(() => held.release());
      longest = Math.max(longest, monotonic() - releasedAt);
      await sleep(pauseMilliseconds);
    }
  };

  serve({
    async begin() {
      for (const name of names('kept')) await keep(name);
      working = Promise.all(names('taken').map(work));
    },
    /** Resolves when each caller has been granted a lock that it asked for after this call. */
    async granted() {
      const start = monotonic();
      while (askedAt.size < PARTITIONS || Math.min(...askedAt.values()) < start) {
        await sleep(pollMilliseconds);
      }
    },
    async told() {
      let lost = 0;
      for (const [name, held] of kept) {
        if (await insist(() => held.valid)) continue;
        lost += 1;
        await held.release();
        await keep(name);
      }
      const told: Told = { longest, lost, failed };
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
