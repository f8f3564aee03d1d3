/** Takes locks with the built package in the directory that its environment names. */
import { join } from 'node:path';
import { serve } from '../../harness/process/worker.ts';
import type * as Library from '../../src/index.ts';
import { crowd } from './pairs.ts';

const { LEASEHOLD_BENCH_SERVER: server = '', LEASEHOLD_BENCH_BUILD: directory = '' } = process.env;
const { connect } = (await import(join(directory, 'dist/index.js'))) as typeof Library;
const leasehold = await connect();
const orders = leasehold.server(server);
/** All callers share this Lease, so that it passes from one to the next without a request. */
const shared = `shared-${String(process.pid)}`;
const work = (): Promise<void> => Promise.resolve();

const CALLS = {
  acquire: async (name: string) => (await orders.lock(name).acquire()).release(),
  run: (name: string) => orders.lock(name).run(work),
  'local-acquire': async () => (await leasehold.lock(shared).acquire()).release(),
  'local-run': () => leasehold.lock(shared).run(work),
};

export type Call = keyof typeof CALLS;

/** Returns the CPU time per lock, in microseconds. */
async function cpuTime({ call, durationMs }: { call: Call; durationMs: number }): Promise<number> {
  let locks = 0;
  const before = process.cpuUsage();
  await crowd((name) => {
    locks += 1;
    return CALLS[call](name);
  }, durationMs);
  const { user, system } = process.cpuUsage(before);
  return (user + system) / locks;
}

serve({ cpuTime, stop: () => leasehold.close() });
