import { connect } from '../../src/index.ts';
import { serve } from '../../harness/process/worker.ts';
import { callsOf, type LockCall } from './calls.ts';
import { crowd, oneByOne } from './pairs.ts';

const leasehold = await connect();
const orders = leasehold.server(process.env.LEASEHOLD_BENCH_SERVER ?? '');

const pair = callsOf((name) => orders.lock(name))[process.env.LEASEHOLD_BENCH_CALL as LockCall];

serve({
  oneByOne: (pairs: number) => oneByOne(pair, pairs),
  crowd: (milliseconds: number) => crowd(pair, milliseconds),
  stop: () => leasehold.close(),
});
