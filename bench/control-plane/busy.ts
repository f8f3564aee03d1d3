import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { renderKubeconfig } from '../../harness/cluster/kubeconfig.ts';
import { type Cluster, startCluster } from '../../harness/cluster/server.ts';
import { Worker } from '../../harness/process/worker.ts';
import { build } from '../support/build.ts';
import type { Figure } from '../support/report.ts';
import type { Retained } from './busy-worker.ts';
import { LoadBalancer } from './load-balancer.ts';

const ELECTIONS = 300;
/** Half of an outage with 503s. Rates are those of the second half, when failed calls have accumulated. */
const HALF_OUTAGE_MS = 10_000;

interface Setup {
  readonly balancer: LoadBalancer;
  readonly startClient: (ttl: string) => Promise<Worker>;
}

type Scenario = (setup: Setup) => Promise<Figure[]>;

const SCENARIOS: readonly { name: string; run: Scenario }[] = [
  { name: 'elections', run: manyElections },
  { name: 'calls20', run: (setup) => failingCalls(setup, 20) },
  { name: 'calls200', run: (setup) => failingCalls(setup, 200) },
  { name: 'try', run: tryInOutage },
  { name: 'handover', run: handoverAfterFailover },
];

export const BUSY_SCENARIOS = SCENARIOS.map(({ name }) => name);

/** Measures what an outage costs a busy process. */
export async function busyOutages(names: readonly string[]): Promise<Figure[]> {
  build();
  await using cluster = await startCluster({ servingKey: 'rsa' });
  const figures: Figure[] = [];
  for (const { name, run } of SCENARIOS.filter((one) => names.includes(one.name))) {
    const found = await runWith(cluster, run);
    figures.push(...found.map((one) => ({ ...one, name: `${name}.${one.name}` })));
  }
  return figures;
}

/** Runs a scenario in a new namespace. */
async function runWith(cluster: Cluster, run: Scenario): Promise<Figure[]> {
  await using cleanup = new AsyncDisposableStack();
  const balancer = cleanup.use(await LoadBalancer.start(cluster));
  const namespace = await cluster.createNamespace();
  const kubeconfig = join(cluster.directory, `${namespace}.kubeconfig`);
  const user = { token: cluster.adminToken };
  await writeFile(kubeconfig, renderKubeconfig(balancer.url, cluster.ca, user));
  const startClient = async (ttl: string): Promise<Worker> => {
    const worker = new Worker(join(import.meta.dirname, 'busy-worker.ts'), [], {});
    cleanup.defer(() => worker.kill());
    await worker.call('connect', { kubeconfig, namespace, ttl });
    return worker;
  };
  return await run({ balancer, startClient });
}

async function manyElections({ balancer, startClient }: Setup): Promise<Figure[]> {
  const client = await startClient('15s');
  await client.call('acquire');
  await client.call('lead', ELECTIONS);
  await sleep(3_000);
  await balancer.failOver(6_000);
  // Whatever has not been renewed since the outage began has expired after this time.
  await sleep(7_000);
  const meaning = `of ${ELECTIONS} terms and one lock, after 6 s of silent connections`;
  return [{ name: 'lost', value: await client.call<number>('lost'), atMost: 0, meaning }];
}

async function failingCalls({ balancer, startClient }: Setup, rate: number): Promise<Figure[]> {
  const client = await startClient('5m');
  await client.call('acquire');
  balancer.reject();
  await client.call('startCalls', { rate, ms: HALF_OUTAGE_MS });
  const before = { ...balancer.rejected, at: performance.now() };
  await client.call('startCalls', { rate, ms: HALF_OUTAGE_MS });
  const rates = (['requests', 'connections'] as const).map((name) => ({
    name,
    value: (1_000 * (balancer.rejected[name] - before[name])) / (performance.now() - before.at),
    atMost: 5,
    meaning: `per second, while ${rate} calls a second time out on 503s`,
  }));
  const { bytes, contexts } = await client.call<Retained>('retained');
  balancer.recover();
  const { ms, result } = await timed(client.call('untilSuccess'), 30_000);
  const failed = `${(2 * HALF_OUTAGE_MS * rate) / 1_000} failed calls`;
  return [
    ...rates,
    { name: 'heapMiB', value: bytes / 2 ** 20, meaning: `growth of the heap after ${failed}` },
    { name: 'contexts', value: contexts, atMost: 0, meaning: `async contexts kept by ${failed}` },
    {
      name: 'firstCallMs',
      value: ms,
      atMost: 3_000,
      meaning: `from the end of the outage until a call succeeds: ${result}`,
    },
  ];
}

async function tryInOutage({ balancer, startClient }: Setup): Promise<Figure[]> {
  const client = await startClient('5m');
  balancer.reject();
  const first = await timed(client.call('tryAcquire'), 15_000);
  const second = await timed(client.call('tryAcquire'), 15_000);
  const wrong = [first, second].filter(({ result }) => result !== 'API_UNREACHABLE').length;
  return [
    {
      name: 'firstMs',
      value: first.ms,
      atMost: 6_000,
      meaning: `tryAcquire() on 503s: ${first.result}`,
    },
    {
      name: 'secondMs',
      value: second.ms,
      atMost: 6_000,
      meaning: `the next call: ${second.result}`,
    },
    { name: 'wrong', value: wrong, atMost: 0, meaning: 'of 2 calls did not fail with the cause' },
  ];
}

async function handoverAfterFailover({ balancer, startClient }: Setup): Promise<Figure[]> {
  const [holder, waiter] = [await startClient('5m'), await startClient('5m')];
  await holder.call('acquire');
  const acquired = waiter.call<undefined>('acquire');
  await Promise.race([acquired, sleep(2_000)]);
  await balancer.failOver(2_000);
  // Each client has a renewal due within this time.
  await sleep(25_000);
  const released = holder.call('release');
  const { ms, result } = await timed(
    Promise.race([acquired, released.then(() => acquired)]),
    60_000,
  );
  const meaning = `from release() to the next holder, 25 s after a failover of 2 s: ${result}`;
  return [{ name: 'ms', value: ms, atMost: 3_000, meaning }];
}

/** Measures how long a call takes from now, up to `maxMs`. */
async function timed(
  call: Promise<string | undefined>,
  maxMs: number,
): Promise<{ ms: number; result: string }> {
  const start = performance.now();
  const result = await Promise.race([call, sleep(maxMs, 'still pending', { ref: false })]);
  return { ms: performance.now() - start, result: result ?? 'done' };
}
