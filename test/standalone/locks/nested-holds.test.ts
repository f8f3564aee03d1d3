import { expect, it } from 'vitest';
import { must, outcomeOf, sleep } from '../support/world/helpers.ts';
import { World } from '../support/world/world.ts';

const REENTRANT = { reentrant: true } as const;

it('a reentrant try shares the enclosing hold, and does not release it', async () => {
  const { time, a } = new World();
  const running = a.lock('x').run(async (outer) => {
    const nested = await a.lock('x').tryAcquire(REENTRANT);
    expect(nested?.fence).toBe(outer.fence);
    await must(nested).release();
    return outer.valid;
  });
  expect(await time.settled(running)).toBe(true);
});

it('a nested hold cannot extend a lock that has no limit', async () => {
  const { time, a } = new World();
  const lock = a.lock('x');
  const running = lock.run(() => lock.run((nested) => nested.extend('1m'), REENTRANT));
  await expect(time.settled(running)).rejects.toThrow('atMost');
});

it('a nested hold cannot extend a lock that has expired', async () => {
  const { world, time, a } = new World();
  const lock = a.lock('x');
  let hasExtended = false;
  const work = async (): Promise<void> => {
    const nested = await lock.acquire(REENTRANT);
    await sleep(world, 2_000);
    nested.extend('1m');
    hasExtended = true;
  };
  const outcome = outcomeOf(lock.run(work, { atMost: '1s' }));
  expect(await time.settled(outcome)).toBe('EXPIRED');
  expect(hasExtended).toBe(false);
});
