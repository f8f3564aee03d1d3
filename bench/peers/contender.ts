/**
 * `contender.ts postgres|redlock NAME HOST PORT` runs in a Pod. It acquires and keeps a PostgreSQL or redlock lock, and
 * logs the same events as `harness/pods/holders/holder.ts`.
 */
import { Redlock } from '@sesamecare-oss/redlock';
import { Redis } from 'ioredis';
import { Client } from 'pg';

const [peer = '', name = '', host = ''] = process.argv.slice(2);
const port = Number(process.argv[5]);

function log(event: string): void {
  process.stdout.write(`${JSON.stringify({ at: Date.now(), event, pid: process.pid })}\n`);
}

async function postgres(): Promise<void> {
  const client = new Client({ host, port, user: 'postgres', database: 'postgres' });
  await client.connect();
  log('waiting');
  await client.query('select pg_advisory_lock(hashtext($1))', [name]);
}

async function redlock(): Promise<void> {
  // redlock has no default TTL. This is the default of leasehold and client-go.
  const ttl = 15_000;
  // Use redlock's defaults, except that it retries until it gets the lock.
  const client = new Redlock([new Redis(port, host)], { retryCount: -1 });
  log('waiting');
  let held = await client.acquire([name], ttl);
  // Extend the lock at the same interval at which leasehold renews a session.
  setInterval(() => {
    void held.extend(ttl).then((extended) => {
      held = extended;
    });
  }, ttl / 3);
}

const take = { postgres, redlock }[peer];
if (!take) throw new Error('the first argument must be postgres or redlock');
await take();
log('holds');
