import { setTimeout as sleep } from 'node:timers/promises';
import { podOf } from '../../harness/cluster/application.ts';
import { startCluster, type Cluster } from '../../harness/cluster/server.ts';
import { chart, runHelm } from '../../harness/helm/helm.ts';
import { eventually } from '../../harness/process/program.ts';
import { median, monotonic } from '../../harness/util/statistics.ts';
import { collectionPath } from '../../src/kube/lease/lease-list.ts';
import { ELECTION } from '../../src/operator/own-election.ts';
import type { Lease } from '../../src/protocol/lease.ts';
import { build } from '../support/build.ts';
import { PodQueue } from '../pod-locks/pod-queue.ts';
import { memoryOf, processorTimeOf } from '../support/process-usage.ts';
import type { Figure } from '../support/report.ts';
import { applicationPod } from './application-pod.ts';
import { Population } from './population.ts';
import { Replica } from './replica.ts';

const home = 'leasehold';
const handovers = 30;
const warmUp = 5;
const creations = 200;
/** Long enough for the first reconcile of all locks. */
const settleMilliseconds = 6_000;
/** The interval at which the operator lists the elections. Its scans of Pod locks are more frequent. */
const idleMilliseconds = 30_000;

interface Testbed {
  readonly cluster: Cluster;
  /** With the permissions that the chart gives the operator. */
  readonly kubeconfig: string;
  /** The one lock that changes hands. */
  readonly queue: PodQueue;
}

/**
 * Measures the operator in a large cluster, with the chart's roles and admission policies.
 * `npm run bench -- large-cluster 3000 30000` sets the numbers of Pods.
 */
export async function measure(): Promise<Figure[]> {
  const given = process.argv.slice(3).map(Number);
  build();
  await using cluster = await startCluster();
  await cluster.createNamespace(home);
  using queue = await PodQueue.open(cluster, await cluster.createNamespace());
  const population = await Population.create(cluster, queue.path);
  await install(cluster);
  const { kubeconfig } = await podOf(cluster, home, 'operator', 'leasehold-operator');
  const testbed = { cluster, kubeconfig, queue };
  const figures: Figure[] = [
    { name: 'podBytes', value: population.podBytes, meaning: 'one Pod as JSON' },
    await policyCost(cluster, queue.path),
  ];
  let emptyHandoverMs: number | undefined;
  for (const pods of [0, ...(given.length > 0 ? given : [3_000, 30_000])]) {
    await population.growTo(pods);
    const result = await operate(testbed);
    emptyHandoverMs ??= result.handoverMs;
    figures.push(...figuresOf(pods, result, emptyHandoverMs));
  }
  return figures;
}

async function install({ kubeconfigPath }: Cluster): Promise<void> {
  const values = 'guard.enabled=true';
  await runHelm(['install', 'leasehold', chart, '-n', home, '--set', values], {
    KUBECONFIG: kubeconfigPath,
  });
}

/** Creates Pods without a lock, alternately on this cluster and on a second one without the policies. */
async function policyCost(cluster: Cluster, podsPath: string): Promise<Figure> {
  await using bare = await startCluster();
  using unrelated = await PodQueue.open(bare, await bare.createNamespace());
  const create = async (on: Cluster, path: string): Promise<number> => {
    const startedAt = monotonic();
    // A dry run passes admission, and leaves the cluster empty.
    await on.expect('POST', `${path}?dryRun=All`, applicationPod('unrelated'));
    return monotonic() - startedAt;
  };
  const [withPolicies, without]: [number[], number[]] = [[], []];
  for (let turn = 0; turn < creations; turn += 1) {
    withPolicies.push(await create(cluster, podsPath));
    without.push(await create(bare, unrelated.path));
  }
  return {
    name: 'policyMs',
    value: median(withPolicies) - median(without),
    meaning: `what the policies add to the creation of an unrelated Pod, which takes ${median(without).toFixed(2)} ms without them`,
  };
}

interface Result {
  readonly readyMs: number;
  readonly handoverMs: number;
  readonly handoverCpuMs: number;
  readonly takeoverMs: number;
  readonly idlePercent: number;
  readonly scrapeMs: number;
  readonly electionsMs: number;
  readonly electionSeries: number;
  readonly memory: number;
}

async function operate({ cluster, kubeconfig, queue }: Testbed): Promise<Result> {
  await queue.fill(warmUp + handovers + 2);
  await using leader = await Replica.start(kubeconfig, home);
  await using standby = await Replica.start(kubeconfig, home);
  for (let turn = 0; turn < warmUp; turn += 1) await queue.handOver();
  await sleep(settleMilliseconds);
  const idleMs = await cpuTime(leader, () => sleep(idleMilliseconds));
  const times: number[] = [];
  const busyMs = await cpuTime(leader, async () => {
    while (times.length < handovers) times.push(await queue.handOver());
  });
  const scrapedAt = monotonic();
  const metrics = await leader.metrics();
  const scrapeMs = monotonic() - scrapedAt;
  const memory = memoryOf(leader.pid, 'VmHWM');

  // The holder ends just after the old leader has exited, so its lock is behind the new leader's backlog.
  await queue.handOver(() => leader[Symbol.asyncDispose]());
  const servedAt = Date.now();
  const { spec } = await cluster.expect<Lease>('GET', `${collectionPath(home)}/${ELECTION}`);
  await eventually('a new leader', async () =>
    (await standby.metrics()).includes('\nleasehold_operator_leader 1'),
  );
  return {
    // The first replica also waits until the API server has cached the new Pods.
    readyMs: standby.readyMilliseconds,
    handoverMs: median(times),
    handoverCpuMs: busyMs / handovers,
    takeoverMs: servedAt - Date.parse(spec?.acquireTime ?? ''),
    idlePercent: (100 * idleMs) / idleMilliseconds,
    scrapeMs,
    electionsMs: meanElectionsMs(metrics),
    electionSeries: metrics.match(/^leasehold_election_/gm)?.length ?? 0,
    memory: Math.max(memory, memoryOf(standby.pid, 'VmHWM')),
  };
}

/** Includes the first list of the elections, which competes with the first reconcile of all locks. */
function meanElectionsMs(metrics: string): number {
  const read = (suffix: string): number => {
    const name = `controller_runtime_reconcile_time_seconds_${suffix}{controller="elections"} `;
    return parseFloat(metrics.slice(metrics.indexOf(name) + name.length));
  };
  return (1_000 * read('sum')) / read('count');
}

async function cpuTime({ pid }: Replica, during: () => Promise<void>): Promise<number> {
  const before = processorTimeOf(pid);
  await during();
  return processorTimeOf(pid) - before;
}

function figuresOf(pods: number, result: Result, emptyHandoverMs: number): Figure[] {
  const figure = (name: keyof Result, meaning: string, atMost?: number): Figure => ({
    name: `${name}-${pods}`,
    value: result[name],
    atMost,
    meaning,
  });
  return [
    figure('readyMs', 'from the start of a replica until it is ready'),
    figure(
      'handoverMs',
      "from the report of a holder's end to the next Pod's ungating",
      1.5 * emptyHandoverMs,
    ),
    figure('handoverCpuMs', "the operator's CPU time for each handover"),
    figure('takeoverMs', "from a new leader's election to its first handover", 2_000),
    figure('idlePercent', 'of a core, while nothing changes'),
    figure('scrapeMs', 'one request for /metrics'),
    figure('electionsMs', 'to list and diagnose all elections, which the operator does every 30 s'),
    figure('electionSeries', 'series of elections in /metrics', 4_000),
    figure('memory', "peak resident MiB; the limit is the chart's", 256),
  ];
}
