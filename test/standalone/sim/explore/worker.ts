import { parentPort } from 'node:worker_threads';
import type { Job } from './parallel-search.ts';
import { PROGRAMS } from './programs.ts';
import { search } from './search.ts';

// Stack traces are slow to capture. A replay has them.
Error.stackTraceLimit = 0;

parentPort?.on('message', ({ name, maxDeviations, prefix }: Job) => {
  void search(PROGRAMS[name], maxDeviations, prefix).then((result) =>
    parentPort?.postMessage(result),
  );
});
