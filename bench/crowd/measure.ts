import { join } from 'node:path';
import { parseArgs } from 'node:util';
import type { ClusterAccess } from '../../harness/cluster/access.ts';
import { applicationRules, podOf } from '../../harness/cluster/application.ts';
import { Guarded } from '../../harness/cluster/guarded.ts';
import { sharedCluster, startSharedCluster } from '../../harness/cluster/shared.ts';
import { Worker } from '../../harness/process/worker.ts';
import { monotonic, sum } from '../../harness/util/statistics.ts';
import { newestRelease } from '../support/newest-release.ts';
import type { Figure } from '../support/report.ts';
import type { BaselineRun } from './baseline-worker.ts';
import type { Clients } from './library-worker.ts';
import { MEANINGS, sample, type Sample } from './sample.ts';
import { SCENARIOS, TIMEOUT_MS, type Completion, type Scenario } from './scenarios.ts';

const DEFAULT_RUNS = ['lock:30', 'lock:100', 'lock:200', 'lock:300', 'busy:100', 'mixed:100'];
const PROCESSES = 4;
const BYSTANDER_PAUSE_MS = 250;
const SERVICE_ACCOUNT = 'crowd';
const CHECKOUT = join(import.meta.dirname, '../../src/index.ts');

/**
 * Measures new clients that all call at the same moment, without a warm-up. Each client has its own Pod, session and
 * connections. An argument such as `lock:200` names a scenario and the number of clients; `lock:200:released` runs it on
 * the newest release.
 */
export async function measure(): Promise<Figure[]> {
  const { values, positionals } = parseArgs({
    args: process.argv.slice(3),
    allowPositionals: true,
    options: { guard: { type: 'boolean', default: false }, ttl: { type: 'string', default: '15' } },
  });
  const runs = (positionals.length > 0 ? positionals : DEFAULT_RUNS).map(parseRun);
  await using stack = new AsyncDisposableStack();
  stack.defer(await startSharedCluster({ servingKey: 'rsa' }));
  const cluster = stack.adopt(await sharedCluster(), (access) => access.close());
  const figures: Figure[] = [];
  for (const { name, scenario, size } of runs) {
    const namespace = values.guard
      ? (await Guarded.open()).namespace
      : await cluster.createNamespace();
    const { crowd, bystanderMs, drainMs, lagMs, losses } = await runCrowd(
      cluster,
      namespace,
      scenario,
      { size, ttl: Number(values.ttl) * 1_000 },
    );
    figures.push(
      ...figuresOf(name, crowd),
      {
        name: `${name}/bystander`,
        value: bystanderMs / 1_000,
        meaning: 'the longest wait for a free lock elsewhere, in s',
      },
      {
        name: `${name}/lag`,
        value: lagMs / 1_000,
        meaning: "the longest delay of the clients' event loops, in s",
      },
      { name: `${name}/lost`, value: losses, atMost: 0, meaning: 'losses of holders and leaders' },
    );
    if (drainMs !== undefined) {
      figures.push({
        name: `${name}/drain`,
        value: drainMs / 1_000,
        atMost: TIMEOUT_MS / 1_000,
        meaning: 'the wait of one more client after the last call has ended, in s',
      });
    }
    if (scenario !== SCENARIOS.lock) continue;
    const baseline = await runBaseline(cluster, size);
    figures.push(...figuresOf(`baseline:${String(size)}`, baseline), {
      name: `${name}/ratio`,
      value: crowd.seconds / baseline.seconds,
      meaning: "time over the baseline's",
    });
  }
  return figures;
}

function parseRun(name: string): { name: string; scenario: Scenario; size: number } {
  const [, kind = '', size, released] = /^([a-z-]+):([1-9]\d*)(:released)?$/.exec(name) ?? [];
  const scenario = SCENARIOS[kind];
  if (!scenario) {
    const known = Object.keys(SCENARIOS).join(', ');
    throw new TypeError(
      `"${name}" must look like lock:200 or lock:200:released; the scenarios are ${known}`,
    );
  }
  return { name, scenario: released ? { ...scenario, released: 1 } : scenario, size: Number(size) };
}

interface CrowdResult {
  readonly crowd: Sample;
  readonly bystanderMs: number;
  readonly drainMs: number | undefined;
  /** Clients share a process, so a high lag means that they wait for CPU time rather than for the API server. */
  readonly lagMs: number;
  readonly losses: number;
}

async function runCrowd(
  cluster: ClusterAccess,
  namespace: string,
  { call, setup, released = 0, busy = 0 }: Scenario,
  { size, ttl }: { readonly size: number; readonly ttl: number },
): Promise<CrowdResult> {
  await using stack = new AsyncDisposableStack();
  const start = async (where: string, count: number, library = CHECKOUT): Promise<Worker> => {
    const worker = startWorker(stack, 'library-worker.ts');
    const pods = await createPods(cluster, where, `pod-${String(worker.pid)}`, count);
    await worker.call('connect', { library, namespace: where, pods, ttl } satisfies Clients);
    return worker;
  };
  const workers: Worker[] = [];
  for (const [index, count] of sharesOf(size).entries()) {
    const library = index < released * PROCESSES ? await releasedLibrary() : CHECKOUT;
    workers.push(await start(namespace, count, library));
  }
  const regulars = busy > 0 ? [await start(namespace, busy)] : [];
  const looping = regulars.map((worker) => worker.call('loop', 0));
  const latecomer = call === 'lock' ? await start(namespace, 1) : undefined;
  const bystander = await start(await cluster.createNamespace(), 1);
  await bystander.call('holdAndLead');
  if (setup) await Promise.all(workers.map((worker) => worker.call('run', setup)));
  const waits = bystander.call<number[]>('loop', BYSTANDER_PAUSE_MS);
  const crowd = await sample(cluster, () =>
    workers.map((worker) => worker.call<Completion[]>('run', call)),
  );
  const drainMs = latecomer && (await timeToLock(latecomer));
  const all = [...workers, ...regulars, bystander];
  await Promise.all([...all.map((worker) => worker.call('endLoops')), ...looping]);
  const losses = sum(await Promise.all(all.map((worker) => worker.call<number>('losses'))));
  const lags = await Promise.all(workers.map((worker) => worker.call<number>('lagMs')));
  const bystanderMs = Math.max(...(await waits));
  return { crowd, bystanderMs, drainMs, lagMs: Math.max(...lags), losses };
}

/** In milliseconds. Infinite if the call fails. */
async function timeToLock(worker: Worker): Promise<number> {
  const start = monotonic();
  const [doneAt] = await worker.call<Completion[]>('run', 'lock');
  return (doneAt ?? Infinity) - start;
}

async function runBaseline(cluster: ClusterAccess, size: number): Promise<Sample> {
  await using stack = new AsyncDisposableStack();
  const site = { connection: cluster.connection, namespace: await cluster.createNamespace() };
  const shares = sharesOf(size).map((clients) => ({
    clients,
    worker: startWorker(stack, 'baseline-worker.ts'),
  }));
  await Promise.all(shares.map(({ worker }) => worker.call('ready')));
  return await sample(cluster, () =>
    shares.map(({ worker, clients }) =>
      worker.call<Completion[]>('run', { ...site, clients } satisfies BaselineRun),
    ),
  );
}

/** The workers are killed, because their `close()` would be another crowd. */
function startWorker(stack: AsyncDisposableStack, file: string): Worker {
  const worker = new Worker(join(import.meta.dirname, file), [], process.env);
  return stack.adopt(worker, () => worker.kill());
}

async function createPods(
  cluster: ClusterAccess,
  namespace: string,
  prefix: string,
  count: number,
): Promise<Clients['pods']> {
  await cluster.grant(
    namespace,
    { kind: 'ServiceAccount', name: SERVICE_ACCOUNT, namespace },
    applicationRules(),
  );
  const pods = [];
  for (let index = 0; index < count; index += 1) {
    const name = `${prefix}-${String(index)}`;
    const { kubeconfig } = await podOf(cluster, namespace, name, SERVICE_ACCOUNT);
    pods.push({ name, kubeconfig });
  }
  return pods;
}

async function releasedLibrary(): Promise<string> {
  return join((await newestRelease()).directory, 'dist/index.js');
}

/** Divides the clients among the processes. */
function sharesOf(size: number): number[] {
  return Array.from({ length: PROCESSES }, (_, index) => Math.floor((size + index) / PROCESSES));
}

function figuresOf(name: string, result: Sample): Figure[] {
  return Object.entries(MEANINGS).map(([key, meaning]) => ({
    name: `${name}/${key}`,
    value: result[key as keyof Sample],
    atMost: key === 'failed' ? 0 : undefined,
    meaning,
  }));
}
