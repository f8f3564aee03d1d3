import { expect, test } from 'vitest';
import { runChaos, type ChaosOptions, type ChaosResult } from './chaos.ts';
import type { Figures } from './figures.ts';
import { renderPage } from './report.ts';

/**
 * The number of workers in the first, second and third chaos run. The test starts another run only if a required
 * situation, such as a handover, has not occurred often enough. Later runs use fewer workers to reduce the load. An
 * overloaded machine keeps stalling, and the test then cannot check that locks recover in time.
 */
const WORKER_COUNTS = [6, 4, 3];

/**
 * Counts the faults that the test injected. The list of faults also contains stalls of the machine, which this function
 * excludes.
 */
function faultsOf({ faults }: Figures): number {
  const made = Object.entries(faults).filter(([kind]) => !kind.startsWith('machine-'));
  return made.reduce((sum, [, times]) => sum + times, 0);
}

/**
 * Counts the situations that a run must exercise, such as handovers and downgrades. A run in which they never occur
 * would pass without proving much.
 */
function countsOf({ figures }: ChaosResult): Record<string, number> {
  const { handoffs, rests, calms, modes } = figures;
  return {
    handoffs,
    rests,
    calms,
    downgrades: modes.downgraded.holds,
    readersBeside: modes.read.beside ?? 0,
    permitsBeside: modes.permit.beside ?? 0,
    faults: faultsOf(figures),
  };
}

/**
 * Repeats the chaos run until every required situation, such as a handover, has occurred often enough. Fails on any
 * violation.
 *
 * @param seen - returns how often each required situation occurred in a run
 * @param minimums - the required count of a situation; the default is 1
 */
async function expectNoViolations(
  options: Omit<ChaosOptions, 'seed' | 'workers'>,
  seen: (result: ChaosResult) => Record<string, number>,
  minimums: Readonly<Record<string, number>>,
): Promise<void> {
  const total: Record<string, number> = {};
  const unseen = (): string[] =>
    Object.keys(total).filter((name) => (total[name] ?? 0) < (minimums[name] ?? 1));
  const firstSeed = Number(process.env.CHAOS_SEED ?? Math.floor(Math.random() * 1e9));
  for (const [attempt, workers] of WORKER_COUNTS.entries()) {
    const seed = firstSeed + attempt;
    const { locks, ttl } = options;
    const command = `npm run chaos -- --locks ${locks} --workers ${workers} --ttl ${ttl} --seed ${seed}`;
    const result = await runChaos({ ...options, seed, workers });
    process.stdout.write(`${renderPage(result, command, 'of this checkout')}\n`);
    expect(result.timelines, `repeat with: ${command}`).toEqual([]);
    for (const [name, times] of Object.entries(seen(result))) {
      total[name] = (total[name] ?? 0) + times;
    }
    if (unseen().length === 0) return;
  }
  expect(unseen()).toEqual([]);
}

test(
  'locks on Leases keep mutual exclusion and permit limits under random faults',
  () =>
    expectNoViolations({ locks: 'leases', milliseconds: 60_000, ttl: 5 }, countsOf, {
      handoffs: 300,
      faults: 25,
    }),
  WORKER_COUNTS.length * 240_000,
);

test(
  'lock servers keep mutual exclusion and serve every waiter under random faults',
  () =>
    expectNoViolations(
      // With a TTL below 4 s, the lock servers fail to renew their sessions in time under the load of this test.
      { locks: 'servers', milliseconds: 35_000, ttl: 4 },
      ({ figures, recoveries }) => ({
        handoffs: figures.handoffs,
        faults: faultsOf(figures),
        recoveries: recoveries.confirmed,
      }),
      { handoffs: 300, faults: 20 },
    ),
  WORKER_COUNTS.length * 230_000,
);
