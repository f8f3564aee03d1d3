/** A worker for a repeating BullMQ job. Two runs never overlap, however long they take and wherever they run. */
import { Queue, Worker } from 'bullmq';
import { Redis } from 'ioredis';
import { connect } from 'leasehold';
import { makeReport } from './report.ts';

const every = Number(process.env.EVERY_MS ?? 60_000);
const leasehold = await connect();
const connection = new Redis(process.env.REDIS_URL ?? 'redis://localhost:6379', {
  maxRetriesPerRequest: null, // required by BullMQ
});

// Every worker upserts the same scheduler, so there is only one schedule.
const queue = new Queue('reports', { connection });
await queue.upsertJobScheduler('report', { every });

const worker = new Worker(
  'reports',
  async () => {
    // Do not wait for the lock: the next job is due soon.
    const result = await leasehold.lock('report').tryRun((held) => makeReport(connection, held));
    if (!result) console.log('skips a job: another one still runs');
  },
  { connection },
);
worker.on('failed', (_, error) => console.error(error.message));
console.log('works');

// Finish the current job first, then release the lock.
process.once('SIGTERM', () => {
  void worker
    .close()
    .then(() => leasehold.close())
    .then(() => process.exit());
});
