import type { Variant } from './cycle-worker.ts';
import type { Figure } from '../support/report.ts';
import { Testbed } from '../support/testbed.ts';
import { median } from '../../harness/util/statistics.ts';

/** The benchmark runs `rounds` rounds. Each round acquires and releases the lock `cycles` times. */
const rounds = 5;
const cycles = 400;

/**
 * Compares the time to acquire and release an uncontended lock with the time to create and delete a plain Lease. One
 * process alternates between the two operations.
 */
export async function measure(): Promise<Figure[]> {
  await using testbed = await Testbed.open();
  const worker = await testbed.worker('overhead/cycle-worker.ts');
  const times: Record<Variant, number[]>[] = [];
  const costs: Record<Variant, number[]>[] = [];
  for (let round = 0; round < rounds; round += 1) {
    times.push(await worker.call('cycles', cycles));
    costs.push(await worker.call('costs', cycles));
  }
  const overBare = (all: typeof times, way: Variant, what: string): Omit<Figure, 'name'> => {
    const [own = NaN, bare = NaN] = [way, 'bare' as const].map((name) =>
      median(all.flatMap((one) => one[name])),
    );
    return { value: own / bare, meaning: `${what}: ${own.toFixed(2)} over ${bare.toFixed(2)} ms` };
  };
  return [
    {
      name: 'ratio',
      atMost: 1.5,
      ...overBare(times, 'ours', 'acquire + release over CREATE + DELETE'),
    },
    {
      name: 'processor',
      atMost: 2.7,
      ...overBare(costs, 'ours', 'client CPU time per cycle'),
    },
    { name: 'least', ...overBare(times, 'least', 'baseline: only the requests of a safe lock') },
    { name: 'leastProcessor', ...overBare(costs, 'least', 'CPU time of that baseline') },
  ];
}
