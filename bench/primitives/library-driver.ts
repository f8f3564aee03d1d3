import { connect, type Held } from '../../src/index.ts';
import { BareClient, lockLease } from '../support/bare-client.ts';
import { servePrimitives, type Primitive } from './driver.ts';

const leasehold = await connect();
const bare = new BareClient();
const catalogue = leasehold.readWriteLock('catalogue');
const election = leasehold.election('election');
const latch = leasehold.latch('latch', { count: 1 });
const barrier = leasehold.barrier('barrier', { parties: 3 });
const counter = leasehold.counter('counter');
const bareName = `bare-${process.pid}`;
const body = JSON.stringify(lockLease(bareName));

function lock(of: { acquire(): Promise<Held> }): Primitive {
  let held: Held | undefined;
  return {
    async acquire() {
      held = await of.acquire();
    },
    release: async () => held?.release(),
  };
}

servePrimitives(
  {
    bare: {
      acquire: () => bare.send('POST', bare.collection, body),
      release: () => bare.send('DELETE', `${bare.collection}/${bareName}`),
    },
    mutex: lock(leasehold.lock('mutex')),
    semaphore: lock(leasehold.semaphore('semaphore', { permits: 2 })),
    reading: lock(catalogue.read),
    writing: lock(catalogue.write),
    leadership: { acquire: () => election.acquire(), release: () => election.resign() },
    shutting: { acquire: () => latch.reset(), release: () => latch.countDown() },
    passing: { acquire: () => latch.wait() },
    barrier: { acquire: () => barrier.arrive() },
    counter: { acquire: () => counter.add() },
  },
  async () => {
    await leasehold.close();
    bare.close();
  },
);
