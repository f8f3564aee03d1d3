/** Calls jobs with the built package in the directory that its environment names. */
import { join } from 'node:path';
import { serve } from '../../harness/process/worker.ts';
import type * as Library from '../../src/index.ts';
import { IDLE_JOB } from './idle-job.ts';

const { LEASEHOLD_BENCH_BUILD: directory = '' } = process.env;
const { connect } = (await import(join(directory, 'dist/index.js'))) as typeof Library;
const leasehold = await connect();
const jobs = new Map<string, Library.ScheduledJob>();

/** Calls the jobs one after the other, and returns how many ran. */
async function call(names: readonly string[]): Promise<number> {
  let runs = 0;
  for (const name of names) {
    const job = jobs.get(name) ?? leasehold.job(name, IDLE_JOB);
    jobs.set(name, job);
    if (await job.tryRun(() => undefined)) runs += 1;
  }
  return runs;
}

serve({ call, stop: () => leasehold.close() });
