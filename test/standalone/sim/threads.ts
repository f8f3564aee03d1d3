import { once } from 'node:events';
import { Worker } from 'node:worker_threads';

interface JobQueue<Job, Result> {
  readonly nextJob: () => Job | undefined;
  readonly onResult: (result: Result) => void;
}

/** Runs jobs in worker threads until none are left. The script responds to each job with one message. */
export async function runInThreads<Job, Result>(
  script: URL,
  threads: number,
  { nextJob, onResult }: JobQueue<Job, Result>,
): Promise<void> {
  const work = async (): Promise<void> => {
    await using worker = new Worker(script);
    for (let job = nextJob(); job !== undefined; job = nextJob()) {
      worker.postMessage(job);
      const [result] = (await once(worker, 'message')) as [Result];
      onResult(result);
    }
  };
  await Promise.all(Array.from({ length: threads }, work));
}
