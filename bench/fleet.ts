import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterAccess } from '../harness/cluster/access.ts';
import { startCluster, type Cluster } from '../harness/cluster/server.ts';
import { Servers } from './lock-server/servers.ts';
import { memoryOf } from './proc.ts';
import type { Figure } from './report.ts';
import { serverUse, type ServerUse } from './server-use.ts';
import { Site } from './site.ts';
import { sum } from '../harness/util/statistics.ts';
import type { Worker } from '../harness/process/worker.ts';

const [count = '1000', ...wanted] = process.argv.slice(3);
const clients = Number(count);
/** Each has up to four connections, and a process may have only so many files. */
const clientsOfApiServer = 4_000;
/** A session ends when nobody has used it for a minute or two. */
const restSeconds = 125;
/** A watch begins when a lock has been held for a second. */
const settleSeconds = 3;
/** Clients of lock servers renew their sessions four times meanwhile, and each of their watches once. */
const servedSeconds = 1_200;
/** The API server compacts every five minutes what is older than that. */
const keptSeconds = 600;

const parts: Record<string, (fleet: Fleet) => Promise<Figure[]>> = {
  async hourly(fleet) {
    await fleet.open('15s');
    await fleet.tell('lockHourly');
    // Until as many sessions end as begin.
    await sleep(restSeconds * 1_000);
    return fleet.costs('hourly', 'that lock once an hour', 120);
  },
  hold15: (fleet) => holding(fleet, 15),
  hold60: (fleet) => holding(fleet, 60),
  async hold300(fleet) {
    const figures = await holding(fleet, 300);
    await fleet.tell('release');
    await sleep(restSeconds * 1_000);
    return [...figures, ...(await fleet.costs('idle', 'that have locked before', 100, 0))];
  },
  async served(fleet) {
    await using servers = await Servers.start(fleet.site, 'fleet', 1);
    const start = await fleet.hold('served', '15s', servers.environment);
    const which = 'that hold a lock of a lock server';
    const costs = await fleet.costs('served', which, servedSeconds, clients / 100);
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
 * What thousands of clients cost API servers and their etcd, each with a session and connections of its own. They share a few
 * processes, as so many of Node would not fit. `npm run bench -- fleet 10000 hourly served` says how many, and which parts.
 */
export async function measure(): Promise<Figure[]> {
  const names = wanted.length > 0 ? wanted : Object.keys(parts);
  if (!(clients > 0) || names.some((name) => !(name in parts))) {
    throw new Error(`give a number of clients, and then any of ${Object.keys(parts).join(', ')}`);
  }
  const figures: Figure[] = [];
  for (const [, part] of Object.entries(parts).filter(([name]) => names.includes(name))) {
    await using cluster = await startCluster({
      apiServerArguments: [
        // How fast etcd's file grows could not be seen if it was compacted.
        '--etcd-compaction-interval=0s',
        // Their own Leases would be counted.
        '--feature-gates=APIServerIdentity=false,UnknownVersionInteroperabilityProxy=false',
      ],
    });
    while (cluster.apiServers.length * clientsOfApiServer < clients) await cluster.addApiServer();
    await using site = await Site.on(cluster);
    const found = await part(new Fleet(cluster, site));
    // At once, as a later part may fail.
    console.error(found.map(({ name, value }) => `${name} ${value.toPrecision(4)}`).join(', '));
    figures.push(...found);
  }
  return figures;
}

async function holding(fleet: Fleet, ttl: number): Promise<Figure[]> {
  const name = `hold${String(ttl)}`;
  const start = await fleet.hold(name, `${String(ttl)}s`);
  // Whole periods of renewal.
  const seconds = Math.max(40, ttl / 3);
  const costs = await fleet.costs(name, `that hold a lock, TTL ${String(ttl)} s`, seconds);
  return [start, ...costs, await fleet.lost(name)];
}

/** Clients in two processes for each API server. */
class Fleet {
  readonly site: Site;
  readonly #cluster: Cluster;
  readonly #workers: Worker[] = [];

  constructor(cluster: Cluster, site: Site) {
    this.#cluster = cluster;
    this.site = site;
  }

  async open(ttl: string, environment: Record<string, string> = {}): Promise<void> {
    for (const { port } of this.#cluster.apiServers.flatMap((server) => [server, server])) {
      const all = { ...environment, KUBERNETES_SERVICE_PORT: String(port) };
      this.#workers.push(await this.site.worker('fleet-worker.ts', all));
    }
    const { length } = this.#workers;
    await Promise.all(
      this.#workers.map((worker, index) =>
        worker.call('open', { count: Math.floor((clients + index) / length), ttl }),
      ),
    );
  }

  /** All clients start at the same time, and take a lock each. */
  async hold(name: string, ttl: string, environment?: Record<string, string>): Promise<Figure> {
    const start = performance.now();
    await this.open(ttl, environment);
    await this.tell('hold');
    const value = (performance.now() - start) / 1_000;
    await sleep(settleSeconds * 1_000);
    return { name: `${name}Start`, value, meaning: 'seconds until all have a lock' };
  }

  async lost(name: string): Promise<Figure> {
    const value = clients - sum(await this.tell<number>('valid'));
    return { name: `${name}Lost`, value, atMost: 0, meaning: 'locks that were lost' };
  }

  /** What the servers do within the next seconds, with what they do by themselves. */
  async costs(name: string, which: string, seconds: number, most?: number): Promise<Figure[]> {
    const before = await this.#use();
    await sleep(seconds * 1_000);
    const after = await this.#use();
    const rate = (of: Exclude<keyof Use, 'at'>): number =>
      (after[of] - before[of]) / (after.at - before.at);
    const memory = (after.memory / 2 ** 20).toFixed(0);
    const servers = `${String(this.#cluster.apiServers.length)} API servers with ${memory} MiB`;
    return [
      {
        name: `${name}Requests`,
        value: rate('requests'),
        atMost: most,
        meaning: `a second, of ${String(clients)} clients ${which}`,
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
        value: (rate('file') * keptSeconds) / 1e6,
        meaning: "MB in etcd's file, which keeps ten minutes",
      },
    ];
  }

  async tell<T = void>(name: string): Promise<T[]> {
    return Promise.all(this.#workers.map((worker) => worker.call<T>(name)));
  }

  async stop(): Promise<void> {
    await Promise.all(this.#workers.map((worker) => worker.stop()));
  }

  async #use(): Promise<Use> {
    const { connection, apiServers } = this.#cluster;
    const uses = await Promise.all(
      apiServers.map(async ({ port }) => {
        const access = new ClusterAccess({
          ...connection,
          url: `https://127.0.0.1:${String(port)}`,
        });
        return serverUse(this.#cluster, access).finally(() => access.close());
      }),
    );
    const total = (of: (use: ServerUse) => number): number => sum(uses.map(of));
    return {
      at: performance.now() / 1_000,
      requests: total(({ requests }) => requests.total({ resource: 'leases' })),
      apiServer: total(({ apiServer }) => apiServer),
      memory: total(({ memory }) => memory),
      watches: total(({ watches }) => watches),
      // All of them have the same etcd.
      etcd: total(({ etcd }) => etcd) / uses.length,
      file: total(({ file }) => file) / uses.length,
    };
  }
}

/** Of all servers together. */
interface Use extends Pick<ServerUse, 'apiServer' | 'etcd' | 'file' | 'memory' | 'watches'> {
  /** Seconds. */
  readonly at: number;
  /** About Leases. */
  readonly requests: number;
}
