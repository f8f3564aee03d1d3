/**
 * One of many Pods that produce the daily report. One Pod writes each day's report. If that Pod dies in the middle,
 * another Pod writes the report.
 */
import { connect } from 'leasehold';
import { Pool } from 'pg';
import { addUp, daysWithoutReport, store } from './reports.ts';

const database = new Pool({ connectionString: process.env.DATABASE_URL });
// The server closed an idle connection. Without a listener, this event would crash the process.
database.on('error', (error) => console.error(error.message));

// A failed run is printed as a warning, and the job continues with the next tick.
const leasehold = await connect({ releaseOnSignals: true });

// The job is due six times per night, although one run is enough. This job does not repeat a failed run, so the later
// runs act as retries.
const job = leasehold.job('daily-report', {
  cron: process.env.SCHEDULE ?? '*/10 3 * * *',
  atMost: '9m',
});

await job.run(async ({ tick, signal }) => {
  for (const dayEnd of await daysWithoutReport(database, tick)) {
    signal.throwIfAborted();
    const day = dayEnd.toISOString();
    console.log(`adds up the day until ${day}`);
    const totals = await addUp(database, dayEnd);
    const isStored = await store(database, { dayEnd, ...totals, author: leasehold.identity });
    console.log(isStored ? `has written its report` : `is too late: the report already exists`);
  }
});
await database.end();
