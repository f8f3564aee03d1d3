/**
 * One replica of an application that must migrate its database before it serves requests. The first replica migrates
 * while the others wait. If that replica dies in the middle, another one continues.
 */
import { createServer } from 'node:http';
import { connect } from 'leasehold';
import { Pool } from 'pg';
import { isMigrated, migrate } from './migrate.ts';

const database = new Pool({
  connectionString: process.env.DATABASE_URL,
  // A replica that freezes inside a transaction blocks the other replicas. This timeout ends such a transaction.
  idle_in_transaction_session_timeout: 10_000,
});
// The server closed an idle connection. Without a listener, this event would crash the process.
database.on('error', (error) => console.error(error.message));

// A restart needs no lock if the database is up to date.
if (!(await isMigrated(database))) {
  const leasehold = await connect({ releaseOnSignals: true });
  console.log('waits for its turn');
  try {
    await leasehold.lock('migration').run(({ fence, signal }) => migrate(database, fence, signal));
  } finally {
    // Close after a failure too, so that the next replica does not have to wait for the TTL to expire.
    await leasehold.close();
  }
}

const server = createServer((_, response) => response.end('up to date\n'));
server.listen(Number(process.env.PORT ?? 8080), () => console.log('serves'));
