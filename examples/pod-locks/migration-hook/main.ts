/**
 * An application that must not use its database during a migration. Each batch holds the lock `database` for reading,
 * so the replicas work concurrently. The migration's Pod holds the same lock for writing.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'leasehold';

const leasehold = await connect({ releaseOnSignals: true });
const database = leasehold.readWriteLock('database');

for (;;) {
  // A waiting migration goes before all later batches, so it cannot starve.
  await database.read.run(async ({ signal }) => {
    console.log('started');
    await sleep(1_000, undefined, { signal }); // your queries
    console.log('finished');
  });
}
