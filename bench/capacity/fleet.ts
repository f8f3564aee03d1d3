import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterAccess } from '../../harness/cluster/access.ts';
import { startCluster, type Cluster } from '../../harness/cluster/server.ts';
import { Servers } from '../lock-server/servers.ts';
import { memoryOf } from '../support/process-usage.ts';
import type { Figure } from '../support/report.ts';
import { serverUsage, type ServerUsage } from '../support/server-usage.ts';
import { Testbed } from '../support/testbed.ts';
import { sum } from '../../harness/util/statistics.ts';
import type { Worker } from '../../harness/process/worker.ts';

const [count = '1000', ...wanted] = process.argv.slice(3);
const clients = Number(count);
/**
 * The maximum number of clients per API server. Each client has up to four connections, and the server process has a
 * limit on open files.
 */
const maxClientsPerApiServer = 4_000;
/** Long enough for an idle session to be deleted, which happens after one to two minutes. */
const idleSeconds = 125;
/**
 * How long to wait until the holders have opened their watches. A holder opens its watch after holding a lock for one
 * second.
 */
const settleSeconds = 3;
/**
 * The duration of the lock server measurement. In this time, each client renews its session four times, and reopens
 * each watch once.
 */
const lockServerSeconds = 1_200;
/**
 * etcd keeps up to ten minutes of history. Every five minutes, the API server compacts the revisions that are older
 * than five minutes.
 */
const etcdHistorySeconds = 600;

const scenarios: Record<string, (fleet: Fleet) => Promise<Figure[]>> = {
  async hourly(fleet) {
    await fleet.open('15s');
    await fleet.callAll('lockHourly');
    // Wait for the steady state, in which sessions end as often as they start.
    await sleep(idleSeconds * 1_000);
    return fleet.costs('hourly', 'that lock once an hour', 120);
  },
  hold15: (fleet) => holding(fleet, 15),
  hold300: (fleet) => holding(fleet, 300),
  async hold1500(fleet) {
    const figures = await holding(fleet, 1_500);
    await fleet.callAll('release');
    await sleep(idleSeconds * 1_000);
    return [...figures, ...(await fleet.costs('idle', 'that have locked before', 100, 0))];
  },
  async served(fleet) {
    await using servers = await Servers.start(fleet.testbed, 'fleet', 1);
    const start = await fleet.hold('served', '15s', servers.environment);
    const which = 'that hold a lock of a lock server';
    const costs = await fleet.costs('served', which, lockServerSeconds, clients / 100);
    const lost = await fleet.lost('served');
    const value = memoryOf(servers.pids[0]);
    await fleet.stop();
    return [
      start,
      ...costs,
      lost,
      { name: 'servedMemory', value, meaning: 'MiB of the lock server' },
    ];
  },
};

/**
 * Measures the load that thousands of clients put on API servers and etcd. Each client has its own session and
 * connections. The clients share a few processes to save memory.
 *
 * Arguments select the number of clients and the scenarios, as in `npm run bench -- fleet 10000 hourly served`.
 */
export async function measure(): Promise<Figure[]> {
  const names = wanted.length > 0 ? wanted : Object.keys(scenarios);
  if (!(clients > 0) || names.some((name) => !(name in scenarios))) {
    throw new Error(
      `give a number of clients, and then any of ${Object.keys(scenarios).join(', ')}`,
    );
  }
  const figures: Figure[] = [];
  for (const [, scenario] of Object.entries(scenarios).filter(([name]) => names.includes(name))) {
    await using cluster = await startCluster({
      servingKey: 'rsa',
      apiServerArguments: [
        // Compaction would hide how fast etcd's file grows.
        '--etcd-compaction-interval=0s',
        // The API servers' own Leases would distort the request counts.
        '--feature-gates=APIServerIdentity=false,UnknownVersionInteroperabilityProxy=false',
      ],
    });
    while (cluster.apiServers.length * maxClientsPerApiServer < clients)
      await cluster.addApiServer();
    await using testbed = await Testbed.on(cluster);
    const found = await scenario(new Fleet(cluster, testbed));
    // Print the results immediately, because a later scenario may fail.
    console.error(found.map(({ name, value }) => `${name} ${value.toPrecision(4)}`).join(', '));
    figures.push(...found);
  }
  return figures;
}

async function holding(fleet: Fleet, ttl: number): Promise<Figure[]> {
  const name = `hold${ttl}`;
  const start = await fleet.hold(name, `${ttl}s`);
  // Measure for a whole number of renewal intervals.
  const seconds = Math.max(40, ttl / 15);
  const costs = await fleet.costs(name, `that hold a lock, TTL ${ttl} s`, seconds);
  return [start, ...costs, await fleet.lost(name)];
}

/** The clients, spread over two processes per API server. */
class Fleet {
  readonly testbed: Testbed;
  readonly #cluster: Cluster;
  readonly #workers: Worker[] = [];

  constructor(cluster: Cluster, testbed: Testbed) {
    this.#cluster = cluster;
    this.testbed = testbed;
  }

  async open(ttl: string, environment: Record<string, string> = {}): Promise<void> {
    for (const { port } of this.#cluster.apiServers.flatMap((server) => [server, server])) {
      const all = { ...environment, KUBERNETES_SERVICE_PORT: String(port) };
      this.#workers.push(await this.testbed.worker('capacity/fleet-worker.ts', all));
    }
    const { length } = this.#workers;
    await Promise.all(
      this.#workers.map((worker, index) =>
        worker.call('open', { count: Math.floor((clients + index) / length), ttl }),
      ),
    );
  }

  /** Starts all clients at once, and measures the time until every client holds a lock. */
  async hold(name: string, ttl: string, environment?: Record<string, string>): Promise<Figure> {
    const start = performance.now();
    await this.open(ttl, environment);
    await this.callAll('hold');
    const value = (performance.now() - start) / 1_000;
    await sleep(settleSeconds * 1_000);
    return { name: `${name}Start`, value, meaning: 'seconds until every client holds a lock' };
  }

  async lost(name: string): Promise<Figure> {
    const value = clients - sum(await this.callAll<number>('valid'));
    return { name: `${name}Lost`, value, atMost: 0, meaning: 'locks that were lost' };
  }

  /** Measures the servers' resource usage over the next `seconds`, including their background activity. */
  async costs(name: string, which: string, seconds: number, max?: number): Promise<Figure[]> {
    const before = await this.#use();
    await sleep(seconds * 1_000);
    const after = await this.#use();
    const rate = (of: Exclude<keyof TotalUsage, 'at'>): number =>
      (after[of] - before[of]) / (after.at - before.at);
    const memory = (after.memory / 2 ** 20).toFixed(0);
    const servers = `${this.#cluster.apiServers.length} API servers with ${memory} MiB`;
    return [
      {
        name: `${name}Requests`,
        value: rate('requests'),
        atMost: max,
        meaning: `requests per second from ${clients} clients ${which}`,
      },
      { name: `${name}Watches`, value: after.watches, meaning: 'open watches of Leases' },
      {
        name: `${name}ApiServer`,
        value: rate('apiServer') * 100,
        meaning: `% of a core, of ${servers}`,
      },
      { name: `${name}Etcd`, value: rate('etcd') * 100, meaning: '% of a core' },
      {
        name: `${name}File`,
        value: (rate('file') * etcdHistorySeconds) / 1e6,
        meaning: "MB in etcd's file, which keeps ten minutes",
      },
    ];
  }

  async callAll<T = void>(name: string): Promise<T[]> {
    return Promise.all(this.#workers.map((worker) => worker.call<T>(name)));
  }

  async stop(): Promise<void> {
    await Promise.all(this.#workers.map((worker) => worker.stop()));
  }

  async #use(): Promise<TotalUsage> {
    const { connection, apiServers } = this.#cluster;
    const uses = await Promise.all(
      apiServers.map(async ({ port }) => {
        const access = new ClusterAccess({
          ...connection,
          url: `https://127.0.0.1:${port}`,
        });
        return serverUsage(this.#cluster, access).finally(() => access.close());
      }),
    );
    const total = (of: (use: ServerUsage) => number): number => sum(uses.map(of));
    return {
      at: performance.now() / 1_000,
      requests: total(({ requests }) => requests.total({ resource: 'leases' })),
      apiServer: total(({ apiServer }) => apiServer),
      memory: total(({ memory }) => memory),
      watches: total(({ watches }) => watches),
      // All API servers share one etcd, so each result includes the same etcd usage. Take the average instead of the
      // sum.
      etcd: total(({ etcd }) => etcd) / uses.length,
      file: total(({ file }) => file) / uses.length,
    };
  }
}

/** The resource usage of all servers combined. */
interface TotalUsage extends Pick<
  ServerUsage,
  'apiServer' | 'etcd' | 'file' | 'memory' | 'watches'
> {
  /** The time of the measurement, in seconds. */
  readonly at: number;
  /** The number of Lease requests. */
  readonly requests: number;
}
