/** Checks the figures of "A stalled watch cache" in docs/operations/production.md. */
import { describe, expect, it } from 'vitest';
import { CacheStall } from '../sim/world/cache-stall.ts';
import { MINUTE } from '../support/world/helpers.ts';
import { World } from '../support/world/world.ts';

function stall(world: World): CacheStall {
  return new CacheStall(world, world.a.requests.network.server);
}

async function secondsUntil({ time }: World, done: Promise<unknown>): Promise<number> {
  const start = time.now;
  await time.settled(done);
  return (time.now - start) / 1_000;
}

/** `a` holds a lock and leads an election, and `b` waits for both. */
async function contend(world: World) {
  const { time, a, b } = world;
  const [held, term] = await time.settled(Promise.all([a.acquire('x'), a.lead(a.election('e'))]));
  const successors = [b.acquire('x'), b.lead(b.election('e'))];
  await time.advance(1_000);
  return { held, term, successors };
}

describe('while the watch cache of Kubernetes 1.38 is stalled', () => {
  it('a free lock is acquired at once, and its release waits twice for the cache', async () => {
    const world = new World();
    stall(world);
    const acquired = world.a.acquire('x');
    expect(await secondsUntil(world, acquired)).toBeCloseTo(0, 1);
    expect(await secondsUntil(world, (await acquired).release())).toBeCloseTo(6, 1);
    expect(world.store.peek('x')).toBeUndefined();
  });

  it('a waiting request continues as soon as the cache has caught up', async () => {
    const world = new World();
    const stalled = stall(world);
    const held = await world.time.settled(world.a.acquire('x'));
    world.time.schedule(1_000, () => stalled.end());
    expect(await secondsUntil(world, held.release())).toBeCloseTo(1, 1);
  });

  it.each([
    { ttl: 15, isLost: false },
    { ttl: 10, isLost: false },
    { ttl: 7, isLost: true },
  ])('a sole holder and leader with a TTL of $ttl s: lost is $isLost', async ({ ttl, isLost }) => {
    const world = new World();
    const a = world.process('a', { ttl });
    const election = a.election('e', { ttl: ttl * 1_000 });
    const [held, term] = await world.time.settled(Promise.all([a.acquire('x'), a.lead(election)]));
    stall(world);
    await world.time.advance(2 * MINUTE);
    expect([held.signal.aborted, term.signal.aborted]).toEqual([isLost, isLost]);
  });

  // The conflict, the read and the retry take 9 s together. A default renewal has 7 s.
  it.each([
    { ttl: 15, isLost: true },
    { ttl: 30, isLost: false },
  ])('a challenged holder with a TTL of $ttl s: lost is $isLost', async ({ ttl, isLost }) => {
    const world = new World();
    const held = await world.time.settled(world.process('a', { ttl }).acquire('x'));
    void world.process('b', { ttl }).acquire('x');
    // The waiter's first challenge is due after two TTLs.
    await world.time.advance(2 * ttl * 1_000 - 2_000);
    stall(world);
    await world.time.advance(MINUTE);
    expect(world.requests.some(({ body }) => /\/challenge/.test(JSON.stringify(body)))).toBe(true);
    expect(held.signal.aborted).toBe(isLost);
  });

  describe.each([2, 7, 13, 20])('%i s after the stall began', (seconds) => {
    it('a released lock and a resigned election pass on within 20 s', async () => {
      const world = new World();
      const { held, term, successors } = await contend(world);
      stall(world);
      await world.time.advance(seconds * 1_000);
      const passed = Promise.all([held.release(), term.resign(), ...successors]);
      expect(await secondsUntil(world, passed)).toBeLessThan(20);
    });

    it('the lock and the election of a dead process pass on within 30 s', async () => {
      const world = new World();
      const { successors } = await contend(world);
      stall(world);
      await world.time.advance(seconds * 1_000);
      world.a.crash();
      expect(await secondsUntil(world, Promise.all(successors))).toBeLessThan(30);
    });
  });
});
