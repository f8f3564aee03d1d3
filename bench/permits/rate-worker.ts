/** One replica with the rate limit of docs/guides/locks.md. */
import { setTimeout } from 'node:timers/promises';
import { serve } from '../../harness/process/worker.ts';
import { monotonic } from '../../harness/util/statistics.ts';
import { connect } from '../../src/index.ts';

const CALLERS = 4;

const leasehold = await connect();

serve({
  warmUp: () => leasehold.lock('rate').run(() => undefined),
  /** Returns when each call started, on the monotonic clock that all processes share. */
  async use({ intervalMs, until }: { intervalMs: number; until: number }): Promise<number[]> {
    const starts: number[] = [];
    const caller = async (): Promise<void> => {
      while (monotonic() < until) {
        await leasehold.lock('rate').run(async (held) => {
          if (monotonic() >= until) return;
          await setTimeout(intervalMs, null, { signal: held.signal });
          if (held.valid) starts.push(monotonic());
        });
      }
    };
    await Promise.all(Array.from({ length: CALLERS }, caller));
    return starts;
  },
  stop: () => leasehold.close(),
});
