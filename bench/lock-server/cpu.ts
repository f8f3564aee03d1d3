import { join } from 'node:path';
import type { Worker } from '../../harness/process/worker.ts';
import { median } from '../../harness/util/statistics.ts';
import { newestRelease } from '../support/newest-release.ts';
import type { Figure } from '../support/report.ts';
import type { Testbed } from '../support/testbed.ts';
import type { Call, Cost } from './cpu-worker.ts';
import { Servers } from './servers.ts';

const rounds = 15;
/** These rounds are not counted, because the JIT is still compiling. */
const warmUpRounds = 3;
const durationMs = 350;

const CALLS = new Map<Call, string>([
  ['acquire', 'a free lock by acquire()'],
  ['run', 'a free lock by run()'],
  ['signal', 'a free lock by run() with its signal'],
  ['local-acquire', 'a local handover by acquire()'],
  ['local-run', 'a local handover by run()'],
  ['local-signal', 'a local handover by run() with its signal'],
]);

/**
 * Measures the client's CPU time and allocation per lock with 100 callers: for free locks of a lock server, and for a Lease that passes
 * between the callers. Compares it with the newest release, and `run()` with `acquire()`. All of them take turns.
 */
export async function cpu(testbed: Testbed): Promise<Figure[]> {
  const release = await newestRelease();
  await using servers = await Servers.start(testbed, 'cpu', 1);
  const start = (build: string): Promise<Worker> =>
    servers.worker('cpu-worker.ts', { LEASEHOLD_BENCH_BUILD: build });
  const own = await start(join(import.meta.dirname, '../..'));
  const released = await start(release.directory);
  const samples = [...CALLS.keys()].flatMap((call) =>
    [own, released].map((worker) => ({ call, worker, costs: [] as Cost[] })),
  );
  for (let round = 0; round < rounds; round += 1) {
    for (const { call, worker, costs } of round % 2 === 0 ? samples : samples.toReversed()) {
      const cost = await worker.call<Cost>('cost', { call, durationMs });
      if (round >= warmUpRounds) costs.push(cost);
    }
  }
  const medianOf = (key: keyof Cost, call: Call, worker: Worker): number => {
    const { costs = [] } = samples.find((one) => one.call === call && one.worker === worker) ?? {};
    return median(costs.map((cost) => cost[key]));
  };
  const timeOf = (call: Call, worker = own): number => medianOf('microseconds', call, worker);
  const kilobytesOf = (call: Call, worker = own): number => medianOf('bytes', call, worker) / 1_000;
  const overRelease = ([call, what]: [Call, string]): Figure => ({
    name: `cpu/${call}`,
    value: timeOf(call) / timeOf(call, released),
    atMost: 1.05,
    meaning: `CPU time of ${what}: ${timeOf(call).toFixed(1)} µs over ${timeOf(call, released).toFixed(1)} of ${release.version}`,
  });
  const allocation = ([call, what]: [Call, string]): Figure => ({
    name: `allocation/${call}`,
    value: kilobytesOf(call) / kilobytesOf(call, released),
    atMost: 1.05,
    meaning: `allocation for ${what}: ${kilobytesOf(call).toFixed(1)} KB over ${kilobytesOf(call, released).toFixed(1)} of ${release.version}`,
  });
  const overAcquire = (run: Call, acquire: Call): Figure => ({
    name: `${run}/acquire`,
    value: timeOf(run) / timeOf(acquire),
    meaning: `CPU time of ${CALLS.get(run) ?? run}, over that by acquire()`,
  });
  return [
    ...[...CALLS].map(overRelease),
    ...[...CALLS].map(allocation),
    overAcquire('run', 'acquire'),
    overAcquire('local-run', 'local-acquire'),
  ];
}
