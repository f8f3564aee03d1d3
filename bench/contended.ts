import { parseArgs } from 'node:util';
import type { Figure } from './report.ts';
import { Site } from './site.ts';
import { jainIndex, median, monotonic, sum } from '../harness/util/statistics.ts';
import type { Worker } from '../harness/process/worker.ts';

const maxProcesses = 32;
const warmUpMilliseconds = 3_000;
const windowMilliseconds = 8_000;
const remoteRoundTripMilliseconds = 5;

/**
 * Measures one contended lock with 2, 8 and 32 processes. Each process repeatedly acquires the lock and holds it for 5
 * ms. With `--remote`, etcd syncs to disk and the API server is 5 ms away, as in a real cluster.
 */
export async function measure(): Promise<Figure[]> {
  const { values } = parseArgs({
    args: process.argv.slice(3),
    options: { remote: { type: 'boolean', default: false } },
  });
  await using site = await (values.remote ? Site.openDurable() : Site.open());
  if (values.remote) await site.addLatency(remoteRoundTripMilliseconds);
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
    const total = (verb: string, code: string): number =>
      sent.total({ resource: 'leases', verb, code });
    // A JSON patch that fails a test gets 422.
    const conflicts =
      (total('PUT', '409') + total('PATCH', '422')) / (total('PUT', '200') + total('PATCH', '200'));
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
      meaning: `conflicts per successful write, ${String(count)} processes`,
    })),
    ...[8, maxProcesses].map((count) => ({
      name: `ratio${String(count)}`,
      value: rate(count) / least(count),
      meaning: `rate over the baseline's, ${String(count)} processes`,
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
