import { parseArgs } from 'node:util';
import type { ClusterAccess } from '../../harness/cluster/access.ts';
import { Guarded } from '../../harness/cluster/guarded.ts';
import { sharedCluster, startSharedCluster } from '../../harness/cluster/shared.ts';
import type { Worker } from '../../harness/process/worker.ts';
import { monotonic, sum } from '../../harness/util/statistics.ts';
import type { Figure } from '../support/report.ts';
import type { BaselineRun } from './baseline-worker.ts';
import { CONNECTED_RUNS, measureConnected } from './connected.ts';
import { MEANINGS, sample, type Sample } from './sample.ts';
import { parseRun, SCENARIOS, TIMEOUT_MS, type Completion, type Run } from './scenarios.ts';
import { libraryOf, PROCESSES, sharesOf, startClients, startWorker } from './workers.ts';

const DEFAULT_RUNS = ['lock:30', 'lock:100', 'lock:200', 'lock:300', 'busy:100', 'mixed:100'];
const BYSTANDER_PAUSE_MS = 250;

/**
 * Measures new clients that all call at the same moment, without a warm-up. Each client has its own Pod, session and
 * connections. An argument such as `lock:200` names a scenario and the number of clients; `lock:200:released` runs it on
 * the newest release. `--connected` measures clients that have called before.
 */
export async function measure(): Promise<Figure[]> {
  const { values, positionals } = parseArgs({
    args: process.argv.slice(3),
    allowPositionals: true,
    options: {
      connected: { type: 'boolean', default: false },
      guard: { type: 'boolean', default: false },
      ttl: { type: 'string', default: '15' },
    },
  });
  const defaults = values.connected ? CONNECTED_RUNS : DEFAULT_RUNS;
  const runs = (positionals.length > 0 ? positionals : defaults).map(parseRun);
  await using stack = new AsyncDisposableStack();
  stack.defer(await startSharedCluster({ servingKey: 'rsa' }));
  const cluster = stack.adopt(await sharedCluster(), (access) => access.close());
  const newNamespace = async (): Promise<string> =>
    values.guard ? (await Guarded.open()).namespace : cluster.createNamespace();
  if (values.connected) return await measureConnected(cluster, newNamespace, runs);
  const figures: Figure[] = [];
  for (const run of runs) {
    const { name, scenario, size, release } = run;
    const { crowd, bystanderMs, drainMs, lagMs, losses } = await runCrowd(
      cluster,
      await newNamespace(),
      run,
      Number(values.ttl) * 1_000,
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
    if (scenario !== SCENARIOS.lock || release !== undefined) continue;
    const baseline = await runBaseline(cluster, size);
    figures.push(...figuresOf(`baseline:${size}`, baseline), {
      name: `${name}/ratio`,
      value: crowd.seconds / baseline.seconds,
      meaning: "time over the baseline's",
    });
  }
  return figures;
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
  { scenario: { call, setup, released = 0, busy = 0 }, size, release }: Run,
  ttl: number,
): Promise<CrowdResult> {
  await using stack = new AsyncDisposableStack();
  const start = async (where: string, count: number, version?: string): Promise<Worker> =>
    startClients(stack, cluster, count, {
      library: await libraryOf(version),
      namespace: where,
      ttl,
    });
  const workers: Worker[] = [];
  for (const [index, count] of sharesOf(size).entries()) {
    const version = release ?? (index < released * PROCESSES ? 'released' : undefined);
    workers.push(await start(namespace, count, version));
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

function figuresOf(name: string, result: Sample): Figure[] {
  return Object.entries(MEANINGS).map(([key, meaning]) => ({
    name: `${name}/${key}`,
    value: result[key as keyof Sample],
    atMost: key === 'failed' ? 0 : undefined,
    meaning,
  }));
}
