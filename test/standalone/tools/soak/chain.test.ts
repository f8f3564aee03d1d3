// @module-tag long
import { expect, it } from 'vitest';
import { sleep } from '../../support/world/helpers.ts';
import { World } from '../../support/world/world.ts';
import { isCollected } from '../../../../harness/util/collected.ts';

it('released lock handles are garbage-collected when each run() callback starts the next run()', async () => {
  const world = new World();
  const a = world.process('a');
  const semaphore = a.locks.semaphore('x', 2);
  const holds: WeakRef<object>[] = [];
  const next = (): Promise<void> =>
    semaphore.run(async (held) => {
      if (holds.push(new WeakRef(held)) > 5) return;
      expect(held.releaseRequested.aborted).toBe(false);
      await sleep(world, 1_000);
      // Start the next run inside the callback, without awaiting it.
      next().catch(() => undefined);
    });
  next().catch(() => undefined);
  await world.time.runUntil(() => holds.length === 5, 10_000);
  const [first] = holds;
  expect(first && (await isCollected(first))).toBe(true);
  await world.time.settled(a.close());
});
