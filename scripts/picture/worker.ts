import { setTimeout as pause } from 'node:timers/promises';
import { connect } from 'leasehold';

/**
 * A worker of the recorded run. It waits for the start signal, acquires the lock, and then writes to the database until
 * a write is rejected. `leasehold` is the built package.
 */

const PAUSE_MS = 200;
const { DATABASE_URL = '', NAME = '' } = process.env;

/** Sends a request to the database, and resolves with whether it was accepted. */
async function send(operation: string, value: bigint | number): Promise<boolean> {
  const { ok } = await fetch(`${DATABASE_URL}/${NAME}/${operation}/${value}`);
  return ok;
}

const leasehold = await connect({ ttl: '2s' });
await send('ready', process.pid);
const held = await leasehold.lock('prices').acquire();
await send('holds', held.fence);
while (held.valid) {
  // The worker may freeze between the read and the write, after checking that its lock is valid. In that case only the
  // database can stop the stale write.
  await send('read', held.fence);
  if (!(await send('write', held.fence))) break;
  await pause(PAUSE_MS);
}
await leasehold.close();
