/** Replicas that are already connected, and all call at a timer's tick. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterAccess } from '../../harness/cluster/access.ts';
import type { Worker } from '../../harness/process/worker.ts';
import { median, monotonic, quantile, sum } from '../../harness/util/statistics.ts';
import type { Figure } from '../support/report.ts';
import { etcdRequests } from './sample.ts';
import { SCENARIOS, TICKS, type Completion, type Run, type Tick } from './scenarios.ts';
import { libraryOf, sharesOf, startClients } from './workers.ts';

export const CONNECTED_RUNS = TICKS.flatMap((tick) => [`${tick}:20`, `${tick}:20:released`]);

const ROUNDS = { warmUp: 3, measured: 15 };
const PAUSE_MS = 200;
/** Longer than the benchmark, so that the clients of one run send no renewals during the burst of another. */
const IDLE_MS = 3_600_000;

interface Burst {
  readonly lastGrantMs: number;
  readonly failed: number;
  readonly updates: number;
}

/** The runs take turns, so that a change in the machine's speed affects all of them. */
export async function measureConnected(
  cluster: ClusterAccess,
  newNamespace: () => Promise<string>,
  runs: readonly Run[],
): Promise<Figure[]> {
  const series = runs.map((run) => ({ ...run, tick: tickOf(run), bursts: [] as Burst[] }));
  await using stack = new AsyncDisposableStack();
  const fleets = new Map<string, Worker[]>();
  const fleetOf = async ({ size, release }: Run): Promise<Worker[]> => {
    const library = await libraryOf(release);
    const key = `${library}:${size}`;
    const existing = fleets.get(key);
    if (existing) return existing;
    const options = { library, namespace: await newNamespace(), ttl: IDLE_MS, restAfter: IDLE_MS };
    const workers: Worker[] = [];
    for (const count of sharesOf(size))
      workers.push(await startClients(stack, cluster, count, options));
    fleets.set(key, workers);
    return workers;
  };
  for (let round = -ROUNDS.warmUp; round < ROUNDS.measured; round += 1) {
    for (const run of series) {
      const burst = await measureBurst(cluster, await fleetOf(run), run.tick);
      if (round >= 0) run.bursts.push(burst);
    }
  }
  return series.flatMap(({ name, release, bursts }) => {
    const checkout = series.find((other) => `${other.name}:${release ?? ''}` === name);
    return figuresOf(name, bursts, checkout?.bursts);
  });
}

function tickOf({ name, scenario }: Run): Tick {
  const tick = TICKS.find((kind) => SCENARIOS[kind] === scenario);
  if (!tick) throw new TypeError(`--connected cannot run "${name}"; use ${TICKS.join(', ')}`);
  return tick;
}

async function measureBurst(
  cluster: ClusterAccess,
  workers: readonly Worker[],
  tick: Tick,
): Promise<Burst> {
  const updates = async (): Promise<number> => etcdRequests(await cluster.metrics(), 'update');
  const before = await updates();
  await sleep(PAUSE_MS);
  const start = monotonic();
  const calls = workers.map((worker) => worker.call<Completion[]>('tick', tick));
  const grants = (await Promise.all(calls)).flat();
  return {
    lastGrantMs: Math.max(...grants.map((at) => at ?? Infinity)) - start,
    failed: grants.filter((at) => at === null).length,
    updates: ((await updates()) - before) / grants.length,
  };
}

function figuresOf(name: string, bursts: readonly Burst[], checkout?: readonly Burst[]): Figure[] {
  const times = bursts.map(({ lastGrantMs }) => lastGrantMs);
  const figures: Figure[] = [
    { name: `${name}/last`, value: median(times), meaning: 'until the last grant, median, in ms' },
    {
      name: `${name}/slowest`,
      value: quantile(times, 1),
      meaning: 'the same in the slowest burst',
    },
    {
      name: `${name}/failed`,
      value: sum(bursts.map(({ failed }) => failed)),
      atMost: 0,
      meaning: 'calls that failed',
    },
    {
      name: `${name}/updates`,
      value: median(bursts.map(({ updates }) => updates)),
      meaning: 'tries to update in etcd per client, median',
    },
  ];
  if (!checkout) return figures;
  const ratio = median(checkout.map(({ lastGrantMs }) => lastGrantMs)) / median(times);
  return [
    ...figures,
    { name: `${name}/ratio`, value: ratio, meaning: "the checkout's median over this release's" },
  ];
}
