import { connect } from 'node:http2';
import { servePrimitives } from '../primitives/driver.ts';
import { call, field, secondField } from './etcd-client.ts';

/** The TTL in seconds of the etcd lease that owns the locks. The TTL is longer than the whole benchmark. */
const ttl = 3_600;

const session = connect(`http://127.0.0.1:${process.env.PEER_PORT ?? ''}`);
const lease = process.pid;
await call(
  session,
  '/etcdserverpb.Lease/LeaseGrant',
  Buffer.concat([field(1, ttl), field(2, lease)]),
);
let key: Buffer = Buffer.alloc(0);

servePrimitives(
  {
    mutex: {
      async acquire() {
        const request = Buffer.concat([field(1, Buffer.from('mutex')), field(2, lease)]);
        key = secondField(await call(session, '/v3lockpb.Lock/Lock', request));
      },
      release: () => call(session, '/v3lockpb.Lock/Unlock', field(1, key)),
    },
  },
  () => new Promise((resolve) => session.close(resolve)),
);
