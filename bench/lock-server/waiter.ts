import { connect } from '../../src/index.ts';
import { serveLocks } from '../recovery/serve-locks.ts';

const leasehold = await connect();
const locks = leasehold.server(process.env.LEASEHOLD_BENCH_SERVER ?? '');

serveLocks(
  (name) => locks.lock(name).acquire(),
  () => leasehold.close(),
);
