import type { Figure } from './report.ts';
import { Site } from './site.ts';
import { jainIndex, median, monotonic, sum } from '../harness/util/statistics.ts';
import type { Worker } from '../harness/process/worker.ts';

const maxProcesses = 32;
const warmUpMilliseconds = 3_000;
const windowMilliseconds = 8_000;

/**
 * Measures one contended lock with 2, 8 and 32 processes. Each process repeatedly acquires the lock and holds it for 5
 * ms.
 */
export async function measure(): Promise<Figure[]> {
  await using site = await Site.open();
  const workers = await Promise.all(
    Array.from({ length: maxProcesses }, () => site.worker('primitives-worker.ts')),
  );
  const writer = await site.worker('contended-worker.ts');
  const watcher = await site.worker('contended-worker.ts');
  // Warm-up run, not counted: at first all 32 processes are busy with JIT compilation.
  await contend(workers);
  const runs: { count: number; turns: number[]; conflicts: number; least: number }[] = [];
  // Run in ascending and then descending order, so that changes in the machine's load affect all process counts
  // equally.
  for (const count of [2, 8, maxProcesses, maxProcesses, 8, 2]) {
    const before = await site.cluster.countRequests();
    const turns = await contend(workers.slice(0, count));
    const sent = (await site.cluster.countRequests()).since(before);
    // Each acquisition sends one PATCH to join the queue. So PUT conflicts divided by PATCH requests gives the
    // conflicts per acquisition.
    const conflicts =
      sent.total({ resource: 'leases', verb: 'PUT', code: '409' }) /
      sent.total({ resource: 'leases', verb: 'PATCH', code: '200' });
    const name = `least-${String(runs.length)}`;
    await watcher.call('watch', [name, count]);
    const least = await writer.call<number>('contend', [name, count, ...window()]);
    runs.push({ count, turns, conflicts, least });
  }
  const runsOf = (count: number) => runs.filter((run) => run.count === count);
  const perSecond = (all: number[]): number => (sum(all) / all.length / windowMilliseconds) * 1_000;
  const rate = (count: number): number => perSecond(runsOf(count).map(({ turns }) => sum(turns)));
  const least = (count: number): number => perSecond(runsOf(count).map((run) => run.least));
  const jain = Math.min(...runsOf(maxProcesses).map(({ turns }) => jainIndex(turns)));
  const meaning = (count: number): string =>
    `turns per second, ${String(count)} processes that hold for 5 ms`;
  return [
    { name: 'rate2', value: rate(2), meaning: meaning(2) },
    { name: 'rate8', value: rate(8), atLeast: 0.48 * rate(2), meaning: meaning(8) },
    {
      name: 'rate32',
      value: rate(maxProcesses),
      atLeast: 0.27 * rate(2),
      meaning: meaning(maxProcesses),
    },
    {
      name: 'jain',
      value: jain,
      atLeast: 0.99,
      meaning: `Jain's fairness index, ${String(maxProcesses)} processes`,
    },
    ...[8, maxProcesses].map((count) => ({
      name: `conflicts${String(count)}`,
      value: median(runsOf(count).map(({ conflicts }) => conflicts)),
      meaning: `release conflicts per queue join, ${String(count)} processes`,
    })),
    ...[2, 8, maxProcesses].map((count) => ({
      name: `least${String(count)}`,
      value: least(count),
      meaning: `baseline: turns per second with only the writes and watches of ${String(count)} processes`,
    })),
  ];
}

function window(): [from: number, until: number] {
  const from = monotonic() + warmUpMilliseconds;
  return [from, from + windowMilliseconds];
}

/** Lets the workers compete for one lock, and returns each worker's number of acquisitions during the measurement. */
async function contend(workers: readonly Worker[]): Promise<number[]> {
  const contest = ['mutex', ...window()];
  return Promise.all(workers.map((worker) => worker.call<number>('contend', contest)));
}
