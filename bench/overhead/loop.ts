import { serverVersion } from '../../harness/cluster/version.ts';
import { sum } from '../../harness/util/statistics.ts';
import type { Figure } from '../support/report.ts';
import { Testbed } from '../support/testbed.ts';
import type { Loop } from './cycle-worker.ts';
import { startOtherWrites } from './other-writes.ts';

const ROUNDS = 5;
const WORK_MS = 10;
const OTHER_WRITES_PER_SECOND = 50;

const LOOPS: Readonly<Record<string, Omit<Loop, 'workMs'> & { readonly meaning: string }>> = {
  loop: { variant: 'ours', turns: 60, pauseMs: 0, meaning: 'a free lock, in a loop' },
  bareLoop: { variant: 'bare', turns: 60, pauseMs: 0, meaning: 'CREATE + DELETE, in a loop' },
  single: { variant: 'ours', turns: 10, pauseMs: 300, meaning: 'a free lock, every 300 ms' },
};

/**
 * Compares short work under a free lock on an idle cluster and beside writes of other objects, in alternating rounds.
 * Reports means, because a median would hide the turns that wait for the watch cache.
 */
export async function measure(): Promise<Figure[]> {
  await using testbed = await Testbed.open();
  const { cluster, namespace } = testbed;
  const version = await serverVersion(cluster);
  const worker = await testbed.worker('overhead/cycle-worker.ts');
  const figures: Figure[] = [];
  for (const [name, { meaning, ...loop }] of Object.entries(LOOPS)) {
    const run = (): Promise<number[]> => worker.call('loop', { ...loop, workMs: WORK_MS });
    const idle: number[] = [];
    const busy: number[] = [];
    await run();
    for (let round = 0; round < ROUNDS; round += 1) {
      idle.push(...(await run()));
      await using _writes = await startOtherWrites(cluster, namespace, OTHER_WRITES_PER_SECOND);
      busy.push(...(await run()));
    }
    const [idleMs, busyMs] = [sum(idle) / idle.length, sum(busy) / busy.length];
    figures.push({
      name,
      value: busyMs / idleMs,
      meaning: `${meaning}, on ${version}: ${busyMs.toFixed(1)} ms beside other writes, over ${idleMs.toFixed(1)} ms`,
    });
  }
  return figures;
}
