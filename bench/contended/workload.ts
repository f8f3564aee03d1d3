import { setTimeout as sleep } from 'node:timers/promises';
import { monotonic } from '../../harness/util/statistics.ts';

/** How each process uses the lock. */
export interface Workload {
  readonly callers: number;
  /** The hold times are distributed evenly between these two values. */
  readonly holdMs: readonly [min: number, max: number];
  /** After each release, a caller pauses for a random time up to this value. */
  readonly maxPauseMs: number;
}

/** One run of a workload, which ends at `until` on the machine's monotonic clock. */
export interface Run extends Workload {
  readonly lock: string;
  readonly until: number;
}

/** One acquisition by a caller. */
export interface Turn {
  readonly at: number;
  readonly waitedMs: number;
}

type Acquire = () => Promise<{ release(): Promise<unknown> }>;

/** Called in a worker: runs its callers, and returns their turns. */
export async function runCallers(run: Run, acquire: Acquire): Promise<Turn[]> {
  const [minHoldMs, maxHoldMs] = run.holdMs;
  const turns: Turn[] = [];
  const caller = async (): Promise<void> => {
    for (let start = monotonic(); start < run.until; start = monotonic()) {
      const held = await acquire();
      const at = monotonic();
      turns.push({ at, waitedMs: at - start });
      await sleep(minHoldMs + Math.random() * (maxHoldMs - minHoldMs));
      await held.release();
      if (run.maxPauseMs > 0) await sleep(Math.random() * run.maxPauseMs);
    }
  };
  await Promise.all(Array.from({ length: run.callers }, caller));
  return turns;
}
