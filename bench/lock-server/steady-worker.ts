import { connect } from '../../src/index.ts';
import { serveSteadyLoad } from './steady-load.ts';

const leasehold = await connect();
const locks = leasehold.server(process.env.LEASEHOLD_BENCH_SERVER ?? '');

serveSteadyLoad(
  (name) => locks.lock(name).acquire(),
  () => leasehold.close(),
);
