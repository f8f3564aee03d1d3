import { connect } from '../../src/index.ts';
import { serve } from '../../harness/process/worker.ts';
import { crowd, oneByOne } from './pairs.ts';

const leasehold = await connect();
const orders = leasehold.server(process.env.LEASEHOLD_BENCH_SERVER ?? '');

async function acquire(name: string): Promise<void> {
  const held = await orders.lock(name).acquire();
  await held.release();
}

function run(name: string): Promise<void> {
  return orders.lock(name).run(() => Promise.resolve());
}

const pair = process.env.LEASEHOLD_BENCH_CALL === 'run' ? run : acquire;

serve({
  oneByOne: (pairs: number) => oneByOne(pair, pairs),
  crowd: (milliseconds: number) => crowd(pair, milliseconds),
  stop: () => leasehold.close(),
});
