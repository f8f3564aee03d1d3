import { expect, it } from 'vitest';
import { on } from '../support/world/helpers.ts';
import { World } from '../support/world/world.ts';

it('reads a lock first only until the process has seen it deleted', async () => {
  const { world, time, a, b } = new World();
  const verbsOf = async (step: () => Promise<unknown>): Promise<string[]> => {
    const from = world.requests.length;
    await time.settled(step());
    return world.requests
      .slice(from)
      .filter(on('b', undefined, 'x'))
      .map(({ verb }) => verb);
  };
  const cycle = async () => (await b.tryAcquire('x'))?.release();
  const held = await time.settled(a.acquire('x'));
  expect(await verbsOf(cycle)).toContain('create');
  expect(await verbsOf(cycle)).not.toContain('create');

  const next = b.acquire('x');
  await time.advance(100);
  await time.settled(held.release());
  await time.settled((await time.settled(next)).release());
  expect(await verbsOf(cycle)).toEqual(['create', 'remove']);
});
