import { setTimeout as pause } from 'node:timers/promises';
import { DelayedError, Worker, type Job } from 'bullmq';
import { Redis } from 'ioredis';
import { isLeaseholdError, untilAborted, type Held, type Leasehold } from 'leasehold';

const { REDIS_URL = 'redis://localhost:6379', STALLED_INTERVAL_MS = 30_000 } = process.env;

export interface Order {
  readonly number: string;
  readonly customer: string;
}

/** Consumes the queue until `signal` aborts, and then waits for the running jobs. Call it once in each term. */
export async function consumeOrders(leasehold: Leasehold, signal: AbortSignal): Promise<void> {
  const connection = new Redis(REDIS_URL, { lazyConnect: true, maxRetriesPerRequest: null });
  connection.on('error', (error) => console.error(`Redis: ${error.message}`));
  try {
    // Fail if Redis is unreachable. BullMQ would retry for ever, while no other replica can lead.
    await connection.connect();
    if (!signal.aborted) await runWorker(leasehold, connection, signal);
  } finally {
    connection.disconnect();
  }
}

async function runWorker(
  leasehold: Leasehold,
  connection: Redis,
  signal: AbortSignal,
): Promise<void> {
  // A handover lets waiting jobs finish. After a loss they give up, or the process would exit for stuck work.
  const lost = new AbortController();
  void untilAborted(signal).then(() => {
    if (isLeaseholdError(signal.reason, 'LOST')) lost.abort(); // with the term's reason, running jobs would stop too
  });
  // A closed worker cannot run again, so each term creates its own.
  const worker = new Worker('orders', (job: Job<Order>) => ship(leasehold, job, lost.signal), {
    connection,
    autorun: false,
    concurrency: 5,
    stalledInterval: Number(STALLED_INTERVAL_MS),
  });
  worker.on('error', (error) => console.error(error));
  worker.on('failed', (_, error) => console.error(`a job has failed: ${error.message}`));
  try {
    console.log('consumes');
    await Promise.race([worker.run(), untilAborted(signal)]); // run() resolves only after close()
  } finally {
    console.log('drains');
    await worker.close();
    console.log('has stopped');
  }
}

/** Uses the lock's signal and not the term's, so that a handover lets the job finish. */
async function ship(leasehold: Leasehold, job: Job<Order>, lost: AbortSignal): Promise<void> {
  const { number, customer } = job.data;
  console.log(`takes order ${number}`);
  const work = async ({ signal }: Held): Promise<void> => {
    await pause(200, undefined, { signal }); // your work
    console.log(`has shipped order ${number}`);
  };
  try {
    await leasehold.lock(`customer-${customer}`).run(work, { signal: lost });
  } catch (error) {
    if (!isLeaseholdError(error, 'ABORTED')) throw error;
    // The job has not started, so leave it to the next leader without using up an attempt.
    await job.moveToDelayed(Date.now(), job.token);
    throw new DelayedError();
  }
}
