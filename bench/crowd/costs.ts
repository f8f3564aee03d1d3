/** The measurements to which `test/standalone/sim/world/server-load.ts` is fitted. */
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { applicationRules, podOf } from '../../harness/cluster/application.ts';
import { ApiClient, type Method } from '../../harness/cluster/client.ts';
import { leasePath } from '../../harness/cluster/helpers.ts';
import { startCluster, type Cluster } from '../../harness/cluster/server.ts';
import { sum } from '../../harness/util/statistics.ts';
import type { Lease } from '../../src/protocol/lease.ts';
import { QUEUE_PREFIX } from '../../src/protocol/record.ts';
import { processorTimeOf } from '../support/process-usage.ts';
import type { Figure } from '../support/report.ts';
import { etcdRequests } from './sample.ts';

const ENTRIES = [1, 32, 64];
/** A batch must be long enough to include garbage collections. */
const BATCH = 400;
/** As in a crowd, the server is never idle. A single request costs more, because it has to wake threads. */
const CONCURRENCY = 8;
const WATCHES = 100;
const EVENTS = 60;
/** Numbers of concurrent patches. */
const BURSTS = [10, 20, 40, 80];
const BURST = 40;
const SEND_MS = 300;

export async function measure(): Promise<Figure[]> {
  await using cluster = await startCluster({ servingKey: 'rsa' });
  const namespace = await cluster.createNamespace();
  const subject = { kind: 'ServiceAccount', name: 'costs', namespace } as const;
  await cluster.grant(namespace, subject, applicationRules());
  const { token } = await podOf(cluster, namespace, 'costs', subject.name);
  const meter = new CostMeter(cluster, namespace, token);
  // The first run only warms the server up.
  await meter.requests(1);
  const figures: Figure[] = [];
  for (const entries of ENTRIES) {
    const requests = await meter.requests(entries);
    const { tries, cpuMs } = await meter.burst(BURST, entries);
    const costs = {
      ...requests,
      ...(await meter.watches(entries, requests.patch)),
      retry: (cpuMs - BURST * requests.patch) / (tries - BURST),
    };
    figures.push(
      ...Object.entries(costs).map(([name, value]) => ({
        name: `${name}:${entries}`,
        value,
        meaning: `CPU time of the API server and etcd for a record of size ${entries}, in ms`,
      })),
    );
  }
  for (const size of BURSTS) {
    figures.push({
      name: `tries:${size}`,
      value: (await meter.burst(size, 32)).tries,
      meaning: `tries in etcd for ${size} patches of one record at once`,
    });
  }
  return [
    ...figures,
    {
      name: `tries:${BURST}/cancelled`,
      value: (await meter.burst(BURST, 32, { cancels: true })).tries,
      meaning: 'tries if all clients disconnect at the first response',
    },
    { name: 'connect', value: await meter.connect(), meaning: 'CPU time of a connection, in ms' },
  ];
}

class CostMeter {
  readonly #cluster: Cluster;
  readonly #namespace: string;
  readonly #newClient: () => ApiClient;
  readonly #client: ApiClient;

  constructor(cluster: Cluster, namespace: string, token: string) {
    this.#cluster = cluster;
    this.#namespace = namespace;
    this.#newClient = () => new ApiClient(cluster.url, cluster.ca, token);
    this.#client = this.#newClient();
  }

  /** Returns the cost of each kind of request, on Leases that nobody else writes or watches. */
  async requests(entries: number) {
    const leases: Lease[] = [];
    const each = (status: number, method: Method, body?: (lease: Lease) => object) =>
      this.#meanCpuMs(leases, (lease) => this.#send(status, method, lease, body?.(lease)));
    const replacement = (lease: Lease): object => ({
      metadata: { ...lease.metadata, managedFields: undefined },
      ...change(),
    });
    return {
      create: await this.#meanCpuMs(range(BATCH), async () =>
        leases.push(await this.#create(entries)),
      ),
      get: await each(200, 'GET'),
      replace: await each(200, 'PUT', replacement),
      patch: await each(200, 'PATCH', change),
      'json-patch': await each(200, 'PATCH', () => [
        { op: 'replace', path: '/spec', value: change().spec },
      ]),
      'stale-replace': await each(409, 'PUT', replacement),
      'stale-patch': await each(409, 'PATCH', conditionalChange),
      remove: await each(200, 'DELETE'),
    };
  }

  /** Returns the cost of opening a watch with a resumed TLS session, and of sending one event to one watch. */
  async watches(entries: number, patchMs: number): Promise<{ watch: number; event: number }> {
    const lease = await this.#create(entries);
    const path = `${leasePath(this.#namespace, '')}?watch=true&fieldSelector=metadata.name%3D${lease.metadata.name}`;
    const open = async (): Promise<AsyncIterator<string>> => {
      const lines = await this.#client.follow(path, new AbortController().signal);
      const stream = lines[Symbol.asyncIterator]();
      await stream.next();
      return stream;
    };
    const streams = await Promise.all(range(WATCHES).map(open));
    const eventsMs = await this.#cpuMs(async () => {
      for (let sent = 0; sent < EVENTS; sent += 1) {
        await this.#send(200, 'PATCH', lease, change());
        await Promise.all(streams.map((stream) => stream.next()));
      }
    });
    for (const stream of streams) await stream.return?.();
    return {
      watch: await this.#meanCpuMs(range(BATCH), async () => (await open()).return?.()),
      event: (eventsMs / EVENTS - patchMs) / WATCHES,
    };
  }

  /** Sends many patches of one Lease at once, on connections that are already open. */
  async burst(size: number, entries: number, { cancels = false } = {}) {
    const lease = await this.#create(entries);
    const path = leasePath(this.#namespace, lease.metadata.name);
    const [server] = this.#cluster.apiServers;
    const tries = async (): Promise<number> =>
      etcdRequests(await this.#cluster.metrics(), 'update');
    await Promise.all(range(size).map(() => this.#send(200, 'GET', lease)));
    const before = await tries();
    const cpuMs = await this.#cpuMs(async () => {
      // The server is stopped meanwhile, so that the patches arrive together however slow this process is.
      server.signal('SIGSTOP');
      const patches = range(size).map(() => this.#client.request('PATCH', path, change()));
      await sleep(SEND_MS);
      server.signal('SIGCONT');
      await (cancels ? Promise.race(patches) : Promise.all(patches));
    });
    if (cancels) this.#client.closeConnections();
    let after = before;
    // The server may still be working on cancelled requests.
    for (let now = await tries(); now !== after; now = await tries()) after = now;
    return { tries: after - before, cpuMs };
  }

  /** Returns what a full TLS handshake adds to the cost of a request. */
  async connect(): Promise<number> {
    const lease = await this.#create(1);
    const coldMs = await this.#meanCpuMs(range(BATCH), async () => {
      const client = this.#newClient();
      await client.expect('GET', leasePath(this.#namespace, lease.metadata.name));
      client.closeConnections();
    });
    return coldMs - (await this.#meanCpuMs(range(BATCH), () => this.#send(200, 'GET', lease)));
  }

  #create(entries: number): Promise<Lease> {
    const annotations = Object.fromEntries(range(entries).map(queueEntry));
    const lease = { metadata: { name: randomUUID(), annotations }, ...change() };
    return this.#client.expect('POST', leasePath(this.#namespace, ''), lease);
  }

  async #send(expected: number, method: Method, lease: Lease, body?: object): Promise<void> {
    const path = leasePath(this.#namespace, lease.metadata.name);
    const options = Array.isArray(body) ? { contentType: 'application/json-patch+json' } : {};
    const { status } = await this.#client.request(method, path, body, options);
    if (status !== expected) {
      throw new Error(`${method} ${path} returned ${status}, not ${expected}`);
    }
  }

  async #meanCpuMs<T>(items: readonly T[], task: (item: T) => Promise<unknown>): Promise<number> {
    const pending = items.values();
    const work = async (): Promise<void> => {
      for (const item of pending) await task(item);
    };
    return (await this.#cpuMs(() => Promise.all(range(CONCURRENCY).map(work)))) / items.length;
  }

  async #cpuMs(task: () => Promise<unknown>): Promise<number> {
    const { apiServers, etcd } = this.#cluster;
    const used = (): number => sum([...apiServers, etcd].map(({ pid }) => processorTimeOf(pid)));
    const before = used();
    await task();
    return used() - before;
  }
}

function queueEntry(): [key: string, text: string] {
  const uid = randomUUID();
  const id = uid.slice(0, 8);
  const text = `v=1 session=pod-12345-67-${id} uid=${uid} ttl=15 mode=exclusive seen=123456789 since=2026-01-01T00:00:00Z`;
  return [`${QUEUE_PREFIX}${id}-1`, text];
}

/** A patch that keeps the size of the record. */
function change(): { spec: object } {
  return { spec: { holderIdentity: randomUUID() } };
}

function conditionalChange({ metadata: { resourceVersion } }: Lease): object {
  return { metadata: { resourceVersion }, ...change() };
}

function range(length: number): number[] {
  return Array.from({ length }, (_, index) => index);
}
