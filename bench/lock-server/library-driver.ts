import { connect, type Held } from '../../src/index.ts';
import { servePrimitives } from '../primitives/driver.ts';

const leasehold = await connect();
const lock = leasehold.server(process.env.LEASEHOLD_BENCH_SERVER ?? '').lock('mutex');
let held: Held | undefined;

servePrimitives(
  {
    mutex: {
      async acquire() {
        held = await lock.acquire();
      },
      release: async () => held?.release(),
    },
  },
  () => leasehold.close(),
);
