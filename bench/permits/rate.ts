import { monotonic } from '../../harness/util/statistics.ts';
import type { Figure } from '../support/report.ts';
import { Testbed } from '../support/testbed.ts';

const RATES = [1, 10, 100];
const REPLICAS = 3;
const MEASURE_MS = 10_000;

/** Three replicas, which always have waiting calls, follow "A rate limit" in docs/guides/locks.md. */
export async function measure(): Promise<Figure[]> {
  await using testbed = await Testbed.open();
  const workers = await Promise.all(
    Array.from({ length: REPLICAS }, () => testbed.worker('permits/rate-worker.ts')),
  );
  await Promise.all(workers.map((worker) => worker.call('warmUp')));
  const figures: Figure[] = [];
  for (const rate of RATES) {
    const until = monotonic() + MEASURE_MS;
    const calls = workers.map((worker) =>
      worker.call<number[]>('use', { intervalMs: 1_000 / rate, until }),
    );
    const starts = (await Promise.all(calls)).flat().sort((a, b) => a - b);
    const spanMs = (starts.at(-1) ?? NaN) - (starts[0] ?? NaN);
    const inSecondFrom = (from: number): number =>
      starts.filter((start) => start >= from && start < from + 1_000).length;
    figures.push(
      {
        name: `${rate}/use`,
        value: (100_000 * (starts.length - 1)) / spanMs / rate,
        meaning: 'calls, in % of the limit',
      },
      {
        name: `${rate}/peak`,
        value: Math.max(...starts.map(inSecondFrom)),
        meaning: 'the most calls in any second',
      },
    );
  }
  return figures;
}
