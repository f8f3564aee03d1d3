/** A server that runs the program of its first argument in a worker thread, and would outlive that thread. */
import { Worker } from 'node:worker_threads';

const [program = '', ...argv] = process.argv.slice(2);
setInterval(() => undefined, 1_000);
new Worker(program, { argv });
