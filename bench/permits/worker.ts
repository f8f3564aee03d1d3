/** One replica that limits its calls to another service: by the sidecar or the Redis that its environment names, or by the library. */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { request, type IncomingMessage } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { Semaphore } from 'redis-semaphore';
import { serve } from '../../harness/process/worker.ts';
import { monotonic } from '../../harness/util/statistics.ts';
import { connect } from '../../src/index.ts';

export interface Load {
  readonly name: string;
  readonly permits: number;
  readonly workMs: number;
  readonly callers: number;
  /** On the monotonic clock, which all processes share. */
  readonly until: number;
}

export interface Usage {
  /** The calls that have ended in time. */
  readonly calls: number;
  readonly longestWaitMs: number;
}

interface Limiter {
  run(load: Load, work: () => Promise<void>): Promise<void>;
  close(): Promise<unknown>;
}

async function library(): Promise<Limiter> {
  const leasehold = await connect();
  return {
    run: ({ name, permits }, work) => leasehold.semaphore(name, { permits }).run(work),
    close: () => leasehold.close(),
  };
}

function sidecar(url: string): Limiter {
  const send = async (method: string, path: string): Promise<void> => {
    const [response] = (await once(request(url + path, { method }).end(), 'response')) as [
      IncomingMessage,
    ];
    await once(response.resume(), 'end');
    if (response.statusCode !== 200)
      throw new Error(`${method} ${path}: ${String(response.statusCode)}`);
  };
  return {
    async run({ name, permits }, work) {
      const id = randomUUID();
      await send('POST', `/locks/${name}?id=${id}&permits=${permits}&wait=1m`);
      await work();
      await send('DELETE', `/locks/${name}/${id}`);
    },
    close: () => Promise.resolve(),
  };
}

function redis(port: number): Limiter {
  const connection = new Redis(port, '127.0.0.1');
  return {
    async run({ name, permits }, work) {
      const semaphore = new Semaphore(connection, name, permits, { acquireTimeout: 60_000 });
      await semaphore.acquire();
      await work();
      await semaphore.release();
    },
    close: () => connection.quit(),
  };
}

const { LEASEHOLD_BENCH_SIDECAR: url, PEER_PORT: port } = process.env;
const limiter = url ? sidecar(url) : port ? redis(Number(port)) : await library();

serve({
  async use(load: Load): Promise<Usage> {
    let calls = 0;
    let longestWaitMs = 0;
    const caller = async (): Promise<void> => {
      while (monotonic() < load.until) {
        const since = monotonic();
        await limiter.run(load, async () => {
          longestWaitMs = Math.max(longestWaitMs, monotonic() - since);
          await sleep(load.workMs);
          if (monotonic() < load.until) calls += 1;
        });
      }
    };
    await Promise.all(Array.from({ length: load.callers }, caller));
    return { calls, longestWaitMs };
  },
  async stop() {
    await limiter.close();
  },
});
