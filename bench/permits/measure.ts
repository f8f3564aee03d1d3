import { checkPeers } from '../../harness/databases/programs.ts';
import { startRedis } from '../../harness/databases/redis.ts';
import type { Worker } from '../../harness/process/worker.ts';
import { monotonic, sum } from '../../harness/util/statistics.ts';
import { Sidecar } from '../sidecar/sidecar.ts';
import { build } from '../support/build.ts';
import type { Figure } from '../support/report.ts';
import { Testbed } from '../support/testbed.ts';
import type { Load, Usage } from './worker.ts';

const DEFAULT_CELLS = ['4x20', '10x20', '50x20', '50x200'];
const REPLICAS = 3;
const MEASURE_MS = 10_000;
/** Connects and warms up each replica. The measured semaphores are new, so their figures include the ramp-up. */
const WARM_UP = { name: 'warm-up', permits: 10, workMs: 5, durationMs: 2_000 };

interface Result {
  readonly percent: number;
  readonly longestWaitMs: number;
}

/** Three replicas, with twice as many callers as permits, keep a semaphore busy. */
export async function measure(): Promise<Figure[]> {
  const given = process.argv.slice(3);
  const cells = (given.length > 0 ? given : DEFAULT_CELLS).map(parseCell);
  checkPeers('redis');
  build();
  await using stack = new AsyncDisposableStack();
  const server = stack.use(await startRedis());
  const testbed = stack.use(await Testbed.open());
  const fleetOf = async (environment: () => Promise<Record<string, string>>): Promise<Worker[]> => {
    const workers: Worker[] = [];
    while (workers.length < REPLICAS)
      workers.push(await testbed.worker('permits/worker.ts', await environment()));
    await run(workers, WARM_UP);
    return workers;
  };
  const redis = await fleetOf(() => Promise.resolve({ PEER_PORT: String(server.port) }));
  const ours = {
    library: await fleetOf(() => Promise.resolve({})),
    sidecar: await fleetOf(async () => ({
      LEASEHOLD_BENCH_SIDECAR: stack.use(await Sidecar.start(testbed)).url,
    })),
  };

  const figures: Figure[] = [];
  for (const cell of cells) {
    const peer = await run(redis, { ...cell, durationMs: MEASURE_MS });
    figures.push(...figuresOf(`${cell.name}/redis`, peer));
    for (const [system, workers] of Object.entries(ours)) {
      const result = await run(workers, {
        ...cell,
        name: `${system}-${cell.name}`,
        durationMs: MEASURE_MS,
      });
      figures.push(
        ...figuresOf(`${cell.name}/${system}`, result),
        {
          name: `${cell.name}/${system}/useRatio`,
          value: result.percent / peer.percent,
          meaning: "calls over redis-semaphore's",
        },
        {
          name: `${cell.name}/${system}/waitRatio`,
          value: result.longestWaitMs / peer.longestWaitMs,
          meaning: "longest wait over redis-semaphore's",
        },
      );
    }
  }
  return figures;
}

type Cell = Pick<Load, 'name' | 'permits' | 'workMs'>;

function parseCell(name: string): Cell {
  const [, permits, workMs] = /^([1-9]\d*)x([1-9]\d*)$/.exec(name) ?? [];
  if (!permits)
    throw new TypeError(`"${name}" must look like 10x20: permits, and milliseconds of work`);
  return { name, permits: Number(permits), workMs: Number(workMs) };
}

async function run(
  workers: readonly Worker[],
  { durationMs, ...cell }: Cell & { readonly durationMs: number },
): Promise<Result> {
  const callers = Math.ceil((2 * cell.permits) / workers.length);
  const load: Load = { ...cell, callers, until: monotonic() + durationMs };
  const usages = await Promise.all(workers.map((worker) => worker.call<Usage>('use', load)));
  const limit = (cell.permits * durationMs) / cell.workMs;
  return {
    percent: (100 * sum(usages.map(({ calls }) => calls))) / limit,
    longestWaitMs: Math.max(...usages.map(({ longestWaitMs }) => longestWaitMs)),
  };
}

function figuresOf(name: string, { percent, longestWaitMs }: Result): Figure[] {
  return [
    { name: `${name}/use`, value: percent, meaning: 'calls, in % of what the permits allow' },
    { name: `${name}/wait`, value: longestWaitMs, meaning: 'the longest wait, in ms' },
  ];
}
