import { turnMilliseconds } from '../primitives/driver.ts';
import type { Figure } from '../support/report.ts';
import { Testbed } from '../support/testbed.ts';
import type { Design } from './prototype-worker.ts';
import { figuresOf, sample } from './sample.ts';

const processes = 32;
/** A process with several callers keeps the lock for 17 turns. */
const cohortMilliseconds = 17 * turnMilliseconds;
const scenarios: readonly (readonly [Design, holdMs: number])[] = [
  ['watch', turnMilliseconds],
  ['label', turnMilliseconds],
  ['poll', turnMilliseconds],
  ['watch', cohortMilliseconds],
  ['rejoin', cohortMilliseconds],
];

/** Compares prototypes of the queue, with 32 processes on one lock. */
export async function measure(): Promise<Figure[]> {
  await using testbed = await Testbed.open();
  const workers = await Promise.all(
    Array.from({ length: processes }, () => testbed.worker('contended/prototype-worker.ts')),
  );
  const run = async (design: Design, holdMs: number) => {
    await Promise.all(workers.map((worker) => worker.call('use', design)));
    return sample(testbed, workers, { callers: 1, holdMs: [holdMs, holdMs], maxPauseMs: 0 });
  };
  // Warm-up run, not counted: at first all processes are busy with JIT compilation.
  await run('watch', turnMilliseconds);
  const figures: Figure[] = [];
  for (const [design, holdMs] of scenarios) {
    const about = `${design}, held for ${holdMs} ms`;
    figures.push(...figuresOf(`/${design}${holdMs}`, about, [await run(design, holdMs)]));
  }
  return figures;
}
