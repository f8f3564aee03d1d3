import { join } from 'node:path';
import { median } from '../../harness/util/statistics.ts';
import { newestRelease } from '../support/newest-release.ts';
import type { Figure } from '../support/report.ts';
import type { Testbed } from '../support/testbed.ts';
import type { Call } from './cpu-worker.ts';
import { Servers } from './servers.ts';

const rounds = 15;
/** These rounds are not counted, because the JIT is still compiling. */
const warmUpRounds = 3;
const durationMs = 700;

/** Compares the client's CPU time for a free lock with that of the newest release. Both use one server, in turns. */
export async function cpu(testbed: Testbed): Promise<Figure[]> {
  const release = await newestRelease();
  const builds = [join(import.meta.dirname, '../..'), release.directory];
  await using servers = await Servers.start(testbed, 'cpu', 1);
  const workers = await Promise.all(
    builds.map((build) => servers.worker('cpu-worker.ts', { LEASEHOLD_BENCH_BUILD: build })),
  );
  const figures: Figure[] = [];
  for (const call of ['acquire', 'run'] satisfies Call[]) {
    const samples = workers.map((worker) => ({ worker, times: [] as number[] }));
    for (let round = 0; round < rounds; round += 1) {
      for (const { worker, times } of round % 2 === 0 ? samples : samples.toReversed())
        times.push(await worker.call<number>('cpuTime', { call, durationMs }));
    }
    const [own = NaN, released = NaN] = samples.map(({ times }) =>
      median(times.slice(warmUpRounds)),
    );
    figures.push({
      name: `cpu/${call}`,
      value: own / released,
      atMost: 1.05,
      meaning: `CPU time per lock with 100 callers: ${own.toFixed(1)} µs over ${released.toFixed(1)} of ${release.version}`,
    });
  }
  return figures;
}
