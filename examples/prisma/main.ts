/** One replica of an application with Prisma. The first replica migrates the database while the other replicas wait. */
import { createServer } from 'node:http';
import { connect } from 'leasehold';
import { isMigrated, migrate } from './migrate.ts';

// A restart needs no lock if the database is up to date.
if (!(await isMigrated())) {
  // Losing the lock interrupts the migration. This TTL outlasts an API server outage of 3 minutes.
  const leasehold = await connect({ ttl: '5m', releaseOnSignals: true });
  console.log('waits for its turn');
  try {
    await leasehold.lock('prisma-migrate').run(async (held) => {
      if (await isMigrated()) return;
      console.log('runs prisma migrate deploy');
      await migrate(held);
      console.log('has migrated the database');
    });
  } finally {
    // Close after a failure too, so that the next replica does not have to wait for the TTL to expire.
    await leasehold.close();
  }
}

const server = createServer((_, response) => response.end('up to date\n'));
server.listen(Number(process.env.PORT ?? 8080), () => console.log('serves'));
