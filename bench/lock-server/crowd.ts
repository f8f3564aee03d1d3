import { setTimeout as sleep } from 'node:timers/promises';
import { memoryOf } from '../support/process-usage.ts';
import type { Figure } from '../support/report.ts';
import type { Testbed } from '../support/testbed.ts';
import { sum } from '../../harness/util/statistics.ts';
import type { Worker } from '../../harness/process/worker.ts';
import { startRedisTls } from './redis-tls.ts';
import { Servers } from './servers.ts';
import { startClient } from '../peers/peer-worker.ts';

const processes = 5;
const clientsOfEach = 20;
const locksOfClient = 1_000;
const locks = processes * clientsOfEach * locksOfClient;
const windowMilliseconds = 30_000;
/** The pause before measuring memory, so that temporary allocations are freed. */
const settledMilliseconds = 5_000;

/** Measures memory usage and API server load while 100 clients of 3 servers hold 100,000 locks. */
export async function crowd(testbed: Testbed): Promise<Figure[]> {
  await using servers = await Servers.start(testbed, 'crowd', 3);
  const { server: redis, authority } = await startRedisTls();
  await using _ = redis;
  const environment = { PEER_AUTHORITY: authority };
  const theirs = Array.from({ length: processes }, () =>
    startClient(redis, '../lock-server/redis-crowd-worker.ts', environment),
  );
  const ofRedis = async (): Promise<MemoryUsage> => ({
    server: resident(redis.pid),
    clients: await used(theirs),
  });
  await callAll(theirs, 'open', clientsOfEach);
  const redisBefore = await ofRedis();
  await callAll(theirs, 'hold', locksOfClient);
  const redisHeld = growthPerLock(redisBefore, await ofRedis());
  await Promise.all(theirs.map((worker) => worker.stop()));

  const ours: Worker[] = [];
  while (ours.length < processes) ours.push(await servers.worker('crowd-worker.ts'));
  const own = async (): Promise<MemoryUsage> => {
    await sleep(settledMilliseconds);
    return {
      server: sum(servers.pids.map(resident)),
      clients: await used(ours),
    };
  };
  await callAll(ours, 'open', clientsOfEach);
  const before = await own();
  await callAll(ours, 'hold', locksOfClient);
  const holding = await own();
  const requests = await requestsASecond(testbed);
  await callAll(ours, 'wait', locksOfClient);
  const waiting = await own();
  const held = growthPerLock(before, holding);
  const waited = growthPerLock(holding, waiting);
  const what = `bytes, with ${locks} locks`;
  return [
    {
      name: 'heldServerBytes',
      value: held.server,
      meaning: `server memory per held lock: ${what}`,
    },
    { name: 'heldRedisBytes', value: redisHeld.server, meaning: `Redis memory per held lock` },
    {
      name: 'heldClientBytes',
      value: held.clients,
      meaning: `client memory per held lock: ${what}`,
    },
    { name: 'heldIoredisBytes', value: redisHeld.clients, meaning: `ioredis memory per held lock` },
    {
      name: 'waiterServerBytes',
      value: waited.server,
      meaning: `server memory per waiter: ${what}`,
    },
    {
      name: 'waiterClientBytes',
      value: waited.clients,
      meaning: `client memory per waiter: ${what}`,
    },
    {
      name: 'apiRequests',
      value: requests,
      atMost: 30,
      meaning: 'API requests per second from 3 servers and 100 clients',
    },
  ];
}

/** Memory usage, in bytes. */
interface MemoryUsage {
  readonly server: number;
  readonly clients: number;
}

/** Returns the memory growth per lock. */
function growthPerLock(before: MemoryUsage, after: MemoryUsage): MemoryUsage {
  return {
    server: (after.server - before.server) / locks,
    clients: (after.clients - before.clients) / locks,
  };
}

async function callAll(workers: readonly Worker[], name: string, count: number): Promise<void> {
  await Promise.all(workers.map((worker) => worker.call(name, count)));
}

async function used(workers: readonly Worker[]): Promise<number> {
  return sum(await Promise.all(workers.map((worker) => worker.call<number>('used'))));
}

function resident(pid: number): number {
  return memoryOf(pid) * 2 ** 20;
}

/** Measures the rate of Lease requests while the clients hold their locks and do nothing else. */
async function requestsASecond({ cluster }: Testbed): Promise<number> {
  const before = await cluster.countRequests();
  const start = performance.now();
  await sleep(windowMilliseconds);
  const counted = (await cluster.countRequests()).since(before);
  return (counted.total({ resource: 'leases' }) / (performance.now() - start)) * 1_000;
}
