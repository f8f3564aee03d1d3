import { Client } from 'pg';
import { serveLocks } from '../recovery/serve-locks.ts';

serveLocks(
  async (name) => {
    // Use one connection per lock, because a connection that waits for a lock cannot run other queries.
    const client = new Client({
      host: '127.0.0.1',
      port: Number(process.env.PEER_PORT),
      user: 'postgres',
      database: 'postgres',
    });
    await client.connect();
    await client.query('select pg_advisory_lock(hashtext($1))', [name]);
  },
  () => Promise.resolve(),
);
