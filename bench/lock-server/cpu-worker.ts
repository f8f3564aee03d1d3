/** Takes locks with the built package in the directory that its environment names. */
import { join } from 'node:path';
import { getHeapStatistics } from 'node:v8';
import { serve } from '../../harness/process/worker.ts';
import type * as Library from '../../src/index.ts';
import { callsOf } from './calls.ts';
import { crowd } from './pairs.ts';

const { LEASEHOLD_BENCH_SERVER: server = '', LEASEHOLD_BENCH_BUILD: directory = '' } = process.env;
const { connect } = (await import(join(directory, 'dist/index.js'))) as typeof Library;
const leasehold = await connect();
const orders = leasehold.server(server);
/** All callers share this Lease, so that it passes from one to the next without a request. */
const shared = `shared-${process.pid}`;
const local = callsOf(() => leasehold.lock(shared));

const CALLS = {
  ...callsOf((name) => orders.lock(name)),
  'local-acquire': local.acquire,
  'local-run': local.run,
  'local-signal': local.signal,
};

export type Call = keyof typeof CALLS;

/** What one lock costs the client. */
export interface Cost {
  readonly microseconds: number;
  /** Allocated on the heap. Once the JIT has compiled the code, this hardly depends on the machine and its load. */
  readonly bytes: number;
}

async function cost({ call, durationMs }: { call: Call; durationMs: number }): Promise<Cost> {
  let locks = 0;
  const allocatedBefore = getHeapStatistics().total_allocated_bytes;
  const before = process.cpuUsage();
  await crowd((name) => {
    locks += 1;
    return CALLS[call](name);
  }, durationMs);
  const { user, system } = process.cpuUsage(before);
  const allocated = getHeapStatistics().total_allocated_bytes - allocatedBefore;
  return { microseconds: (user + system) / locks, bytes: allocated / locks };
}

serve({ cost, stop: () => leasehold.close() });
