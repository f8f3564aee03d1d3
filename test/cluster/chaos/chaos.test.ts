import { expect, test } from 'vitest';
import { runChaos, type ChaosOptions } from './chaos.ts';
import type { Figures } from './figures.ts';
import { renderPage } from './report.ts';

/**
 * How many processes take part in each run. A busy machine shows little in one, and has calms only when fewer of them keep
 * it busy.
 */
const CREWS = [6, 4, 3];

/** How many faults the test has made. */
function faultsOf({ faults }: Figures): number {
  const made = Object.entries(faults).filter(([kind]) => !kind.startsWith('machine-'));
  return made.reduce((sum, [, times]) => sum + times, 0);
}

/** How often there was what the checker has to see, or it has judged nothing. */
function countsOf(figures: Figures): Record<string, number> {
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
 * @param seen - what has to be there, at least once
 * @param least - or at least as often
 */
async function expectSound(
  options: Omit<ChaosOptions, 'seed' | 'workers'>,
  seen: (figures: Figures) => Record<string, number>,
  least: Readonly<Record<string, number>>,
): Promise<void> {
  const total: Record<string, number> = {};
  const unseen = (): string[] =>
    Object.keys(total).filter((name) => (total[name] ?? 0) < (least[name] ?? 1));
  for (const workers of CREWS) {
    // A new one each time; a failure prints which one it was.
    const seed = Math.floor(Math.random() * 1e9);
    const { locks, ttl } = options;
    const command = `npm run chaos -- --locks ${locks} --workers ${String(workers)} --ttl ${String(ttl)} --seed ${String(seed)}`;
    const result = await runChaos({ ...options, seed, workers });
    process.stdout.write(`${renderPage(result, command, 'of this checkout')}\n`);
    expect(result.stories, `repeat with: ${command}`).toEqual([]);
    for (const [name, times] of Object.entries(seen(result.figures))) {
      total[name] = (total[name] ?? 0) + times;
    }
    if (unseen().length === 0) return;
  }
  expect(unseen()).toEqual([]);
}

test(
  'nobody holds what others hold alone, nor more permits than there are, whatever happens',
  () =>
    expectSound({ locks: 'leases', milliseconds: 60_000, ttl: 5 }, countsOf, {
      handoffs: 300,
      faults: 25,
    }),
  CREWS.length * 240_000,
);

test(
  'lock servers grant a lock to one holder, and forget no waiter, whatever happens',
  () =>
    expectSound(
      // As short a ttl as a machine that is busy with this test can renew in time.
      { locks: 'servers', milliseconds: 35_000, ttl: 4 },
      (figures) => ({ handoffs: figures.handoffs, faults: faultsOf(figures) }),
      { handoffs: 300, faults: 20 },
    ),
  CREWS.length * 230_000,
);
