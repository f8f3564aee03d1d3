import { setTimeout as sleep } from 'node:timers/promises';
import type { SupervisedProcess } from '../../harness/process/process.ts';
import { DEFAULT_TTL_SECONDS } from '../../src/protocol/validity.ts';
import type { KillableGroup } from './killable-group.ts';
import { EtcdMembers } from '../peers/etcd-members.ts';
import { RedisSentinel } from '../peers/redis-sentinel.ts';
import type { Figure } from '../support/report.ts';
import type { Testbed } from '../support/testbed.ts';
import { median, sum } from '../../harness/util/statistics.ts';
import type { SteadyReport } from './steady-load.ts';
import { Servers } from './servers.ts';

const deaths = 20;
const replicas = 3;
/** Redis Sentinel, a peer, also detects a failure after 5 s. */
const shortTtlSeconds = 5;
const shortTtlFlags = ['--ttl', `${shortTtlSeconds}s`];
/** The pause before each kill. The pause is random, to avoid synchronizing with the heartbeat interval. */
const settledMilliseconds = (): number => 1_000 + Math.random() * 1_000;

/**
 * Measures the failover after SIGKILL of a server process, as in an OOM kill. The supervisor survives and restarts the
 * server.
 */
export async function killed(testbed: Testbed): Promise<Figure[]> {
  await using servers = await Servers.start(testbed, 'killed', replicas, shortTtlFlags);
  const group = killableGroupOf(servers, 1, (server) => servers.crash(server));
  return await measureFailovers('killed', 'the process of one of 3 servers', group, {
    // A wait for the TTL takes at least 3.3 s, so a shorter one shows that the supervisor has reported the death.
    ms: 2_000,
    lost: 0,
  });
}

/** Measures the failover when a server and its supervisor are killed, so that no process reports the death. */
export async function vanished(
  testbed: Testbed,
  ttlSeconds = DEFAULT_TTL_SECONDS,
): Promise<Figure[]> {
  const ttl = `${ttlSeconds}s`;
  const name = `vanished${ttl}`;
  await using servers = await Servers.start(testbed, name, replicas, ['--ttl', ttl]);
  const group = killableGroupOf(servers, 1, (server) => servers.vanish(server));
  return await measureFailovers(name, 'one of 3 servers and its supervisor', group, {
    // The other servers take over up to 1.1 TTLs after the last renewal.
    ms: 1_100 * ttlSeconds,
    lost: 0,
  });
}

export function vanishedWithShortTtl(testbed: Testbed): Promise<Figure[]> {
  return vanished(testbed, shortTtlSeconds);
}

/**
 * The delay before new servers are started. With this delay, the new servers accept connections about 3 s after the
 * kill. A new Pod takes about as long if its image is already on the node.
 */
const outageMilliseconds = 1_500;

/** Measures the recovery when all servers and their supervisors are killed and new servers are started. */
export async function outage(testbed: Testbed): Promise<Figure[]> {
  await using servers = await Servers.start(testbed, 'outage', replicas, shortTtlFlags);
  const starts: number[] = [];
  const group = killableGroupOf(servers, replicas, (server) => servers.vanish(server));
  const kill = async (): Promise<void> => {
    await group.kill();
    const start = performance.now();
    await sleep(outageMilliseconds);
    await Promise.all(Array.from({ length: replicas }, () => servers.add()));
    starts.push(performance.now() - start);
  };
  const all = 'all 3 servers and their supervisors';
  const figures = await measureFailovers('outage', all, { ...group, kill }, { lost: 0 });
  const meaning = 'time from the kill until the new servers listened';
  return [...figures, { name: 'outageStartMs', value: median(starts), meaning }];
}

export async function killedEtcd(): Promise<Figure[]> {
  await using etcd = await EtcdMembers.start();
  return await measureFailovers('etcd', 'the leader of 3 members of etcd', etcd);
}

export async function killedRedis(): Promise<Figure[]> {
  await using redis = await RedisSentinel.start();
  return await measureFailovers(
    'redis',
    'the master of Redis with 2 replicas and 3 Sentinels',
    redis,
  );
}

/** @param count - the number of servers to kill at once, oldest first */
function killableGroupOf(
  servers: Servers,
  count: number,
  kill: (server: SupervisedProcess) => void,
): KillableGroup {
  let victims: readonly SupervisedProcess[] = [];
  return {
    worker: () => servers.worker('steady-worker.ts'),
    kill() {
      victims = servers.processes.slice(0, count);
      victims.forEach(kill);
      return Promise.resolve();
    },
    async restore() {
      // Replace the supervisor together with each killed server, because a supervisor delays restarts after repeated
      // crashes.
      await Promise.all(victims.map((victim) => servers.end(victim)));
      while (servers.processes.length < replicas) await servers.add();
      await servers.untilReady();
    },
  };
}

/**
 * Kills servers repeatedly. Reports how long callers waited for uncontended locks, and how many held locks were lost.
 */
async function measureFailovers(
  name: string,
  what: string,
  group: KillableGroup,
  limits: { readonly ms?: number; readonly lost?: number } = {},
): Promise<Figure[]> {
  const client = await group.worker();
  await client.call('begin');
  const reports: SteadyReport[] = [];
  while (reports.length < deaths) {
    await sleep(settledMilliseconds());
    await client.call('told');
    await group.kill();
    await client.call('granted');
    await group.restore();
    reports.push(await client.call<SteadyReport>('told'));
  }
  await client.stop();
  const longest = reports.map((death) => death.longest);
  const each = longest.map((ms) => ms.toFixed(0)).join(', ');
  return [
    {
      name: `${name}Ms`,
      value: median(longest),
      atMost: limits.ms,
      meaning: `longest wait for a free lock after the death of ${what}: ${each}`,
    },
    {
      name: `${name}WorstMs`,
      value: Math.max(...longest),
      atMost: limits.ms,
      meaning: 'the maximum of these waits',
    },
    {
      name: `${name}Lost`,
      value: sum(reports.map(({ lost }) => lost)),
      atMost: limits.lost,
      meaning: `held locks lost, of 16 at each death; ${sum(reports.map(({ failed }) => failed))} calls failed`,
    },
  ];
}
