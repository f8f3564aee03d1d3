import { expect, it } from 'vitest';
import type { VirtualProcess } from './world/process.ts';
import { World } from './world/world.ts';

const TTL_MS = 15_000;
const RENEWALS_PER_TTL = 3;

/** What the process has sent since `from`, counted by verb. */
function sent(world: World, from: number, process: VirtualProcess): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const request of world.requests.slice(from)) {
    if (request.process !== process.name) continue;
    counts[request.verb] = (counts[request.verb] ?? 0) + 1;
  }
  return counts;
}

/** What single steps cost is in `test/cluster/api/requests.test.ts`. */
it('who holds and who waits for long send renewals, and a look now and then', async () => {
  const world = new World();
  const [a, b] = [world.process('a'), world.process('b')];
  await world.time.settled(a.acquire('x'));
  void b.acquire('x');
  // The challenge of a holder that has held for two ttl is over as well.
  await world.time.advance(5 * TTL_MS);
  const from = world.requests.length;
  await world.time.advance(20 * TTL_MS);
  const renewals = 20 * RENEWALS_PER_TTL;
  const { replace = 0, ...others } = sent(world, from, a);
  expect(replace).toBeGreaterThanOrEqual(renewals - 2);
  // A renewal that meets a challenge is repeated.
  expect(replace).toBeLessThanOrEqual(renewals + 10);
  expect(Object.values(others).reduce((sum, count) => sum + count, 0)).toBeLessThanOrEqual(20);
  const waiter = sent(world, from, b);
  expect(waiter.replace).toBeLessThanOrEqual(renewals + 2);
  // Once in 12 s, as the next in the queue.
  expect(waiter.get).toBeLessThanOrEqual((20 * TTL_MS) / 12_000 + 2);
  expect(waiter.create ?? 0).toBe(0);
});

it('who asks again and again without a pause is noticed', async () => {
  const world = new World();
  const { api } = world.process('a');
  const ask = (): Promise<void> => api.get('x').then(ask);
  void ask();
  await expect(world.time.advance(5_000)).rejects.toMatchObject({ invariant: 'requests' });
});
