/** One client of the scenarios in `busy.ts`. It has its own process, so that its heap and its CPU time are its own. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { SILENT_LOGGER } from '../../harness/util/silent-logger.ts';
import { serve } from '../../harness/process/worker.ts';
import { collectGarbage } from '../../harness/util/collected.ts';
import type * as Library from '../../src/index.ts';

/** What the calls that have failed still keep. */
export interface Retained {
  readonly bytes: number;
  readonly contexts: number;
}

const CALL_TIMEOUT_MS = 1_000;
/** The default renewal interval of a leader. */
const RETRY_PERIOD_MS = 2_000;

const storage = new AsyncLocalStorage<object>();
const contexts: WeakRef<object>[] = [];
const calls: Promise<boolean>[] = [];
let leasehold: Library.Leasehold;
let held: Library.Held;
let terms: Library.Leadership[] = [];
let heapBefore = 0;
let orders = 0;

/** Takes a lock of its own, as the handler of a request would. Returns whether that succeeded. */
function call(): Promise<boolean> {
  orders += 1;
  const lock = leasehold.lock(`order-${orders}`);
  return lock.run(() => true, { timeout: CALL_TIMEOUT_MS }).catch(() => false);
}

function heapUsed(): number {
  collectGarbage();
  return process.memoryUsage().heapUsed;
}

serve({
  async connect(options: Library.ConnectOptions) {
    const url = new URL('../../dist/index.js', import.meta.url);
    const { connect } = (await import(url.href)) as typeof Library;
    leasehold = await connect({ ...options, logger: SILENT_LOGGER });
    await leasehold.lock('warm-up').run(() => undefined);
    heapBefore = heapUsed();
  },
  async acquire() {
    held = await leasehold.lock('long').acquire();
  },
  release: () => held.release(),
  async lead(count: number) {
    const campaigns = Array.from({ length: count }, async (_, index) => {
      // Spread the renewals evenly over their interval.
      await sleep((index * 2 * RETRY_PERIOD_MS) / count);
      return leasehold.election(`tenant-${index}`).acquire();
    });
    terms = await Promise.all(campaigns);
  },
  lost: () => [held, ...terms].filter(({ valid }) => !valid).length,
  async startCalls({ rate, ms }: { rate: number; ms: number }) {
    const start = performance.now();
    for (let index = 0; index < (rate * ms) / 1_000; index += 1) {
      const early = start + (index * 1_000) / rate - performance.now();
      if (early > 0) await sleep(early);
      const context = {};
      contexts.push(new WeakRef(context));
      calls.push(storage.run(context, call));
    }
  },
  async retained(): Promise<Retained> {
    await Promise.all(calls.splice(0));
    await sleep(100);
    collectGarbage();
    const kept = contexts.splice(0).filter((context) => context.deref()).length;
    return { contexts: kept, bytes: heapUsed() - heapBefore };
  },
  async untilSuccess() {
    while (!(await call())) await sleep(10);
  },
  tryAcquire: () =>
    leasehold
      .lock('free')
      .tryAcquire()
      .then(
        (hold) => (hold ? 'held' : 'taken'),
        (error: unknown) => (error as Library.LeaseholdError).code,
      ),
  stop: () => Promise.resolve(),
});
