import { setTimeout as sleep } from 'node:timers/promises';
import type { Figure } from '../support/report.ts';
import { Testbed } from '../support/testbed.ts';
import { median, quantile } from '../../harness/util/statistics.ts';

const locks = 100;
const waitMilliseconds = 31_000;
const gapMilliseconds = 20;

/** Maps each compared implementation to the worker function that hands the lock over. */
const releases = { ours: 'release', bare: 'putBare', least: 'putLeast' };
type Variant = keyof typeof releases;
/** The order alternates, so that an implementation does not always have the same predecessor. */
const orders: readonly (readonly Variant[])[] = [
  ['ours', 'bare', 'least'],
  ['ours', 'least', 'bare'],
];

/**
 * Measures the handover time: from `release()` in one process until `acquire()` resolves in another process. Each
 * waiter has already waited for half a minute. The baseline uses no library: it measures the time from a PUT until the
 * other process receives the watch event.
 */
export async function measure(): Promise<Figure[]> {
  await using testbed = await Testbed.open();
  const holder = await testbed.worker('overhead/handoff-worker.ts');
  const waiter = await testbed.worker('overhead/handoff-worker.ts');
  const namesOf = (way: Variant): string[] =>
    Array.from({ length: locks }, (_, index) => `${way}-${index}`);
  await holder.call('hold', namesOf('ours'));
  for (const way of ['bare', 'least'] as const) {
    const names = namesOf(way);
    const versions = await holder.call<string[]>('createBare', names);
    await waiter.call('watchBare', { names, versions });
    // Let the holder watch the Lease too, as a real holder does. Without a watch, a holder would need an extra read to
    // find the waiters.
    if (way === 'least') await holder.call('watchBare', { names, versions });
  }
  await waiter.call('wait', namesOf('ours'));
  await sleep(waitMilliseconds);

  const times: Record<Variant, number[]> = { ours: [], bare: [], least: [] };
  for (let index = 0; index < locks; index += 1) {
    for (const way of orders[index % orders.length] ?? []) {
      const name = `${way}-${index}`;
      const arrival = waiter.call<number>('granted', name);
      const start = await holder.call<number>(releases[way], name);
      times[way].push((await arrival) - start);
      await sleep(gapMilliseconds);
    }
  }
  const overBare = (way: Variant, what: string): Omit<Figure, 'name'> => {
    const [own, bare] = [median(times[way]), median(times.bare)];
    const tail = `p99 ${quantile(times[way], 0.99).toFixed(1)} and ${quantile(times.bare, 0.99).toFixed(1)}`;
    const meaning = `${what}: ${own.toFixed(2)} over ${bare.toFixed(2)} ms (${tail})`;
    return { value: own / bare, meaning };
  };
  return [
    {
      name: 'ratio',
      atMost: 1.7,
      ...overBare('ours', 'time from release to acquire, over time from PUT to watch event'),
    },
    {
      name: 'least',
      ...overBare('least', 'baseline: only the write and the watches of a handover'),
    },
  ];
}
