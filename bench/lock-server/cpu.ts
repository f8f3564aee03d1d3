import { join } from 'node:path';
import type { Worker } from '../../harness/process/worker.ts';
import { median } from '../../harness/util/statistics.ts';
import { newestRelease } from '../support/newest-release.ts';
import type { Figure } from '../support/report.ts';
import type { Testbed } from '../support/testbed.ts';
import type { Call } from './cpu-worker.ts';
import { Servers } from './servers.ts';

const rounds = 15;
/** These rounds are not counted, because the JIT is still compiling. */
const warmUpRounds = 3;
const durationMs = 350;

const CALLS = new Map<Call, string>([
  ['acquire', 'a free lock by acquire()'],
  ['run', 'a free lock by run()'],
  ['local-acquire', 'a local handover by acquire()'],
  ['local-run', 'a local handover by run()'],
]);

/**
 * Measures the client's CPU time per lock with 100 callers: for free locks of a lock server, and for a Lease that passes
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
    [own, released].map((worker) => ({ call, worker, times: [] as number[] })),
  );
  for (let round = 0; round < rounds; round += 1) {
    for (const { call, worker, times } of round % 2 === 0 ? samples : samples.toReversed()) {
      const time = await worker.call<number>('cpuTime', { call, durationMs });
      if (round >= warmUpRounds) times.push(time);
    }
  }
  const timeOf = (call: Call, worker = own): number =>
    median(samples.find((one) => one.call === call && one.worker === worker)?.times ?? []);
  const overRelease = ([call, what]: [Call, string]): Figure => ({
    name: `cpu/${call}`,
    value: timeOf(call) / timeOf(call, released),
    atMost: 1.05,
    meaning: `CPU time of ${what}: ${timeOf(call).toFixed(1)} µs over ${timeOf(call, released).toFixed(1)} of ${release.version}`,
  });
  const overAcquire = (run: Call, acquire: Call): Figure => ({
    name: `${run}/acquire`,
    value: timeOf(run) / timeOf(acquire),
    meaning: `CPU time of ${CALLS.get(run) ?? run}, over that by acquire()`,
  });
  return [
    ...[...CALLS].map(overRelease),
    overAcquire('run', 'acquire'),
    overAcquire('local-run', 'local-acquire'),
  ];
}
