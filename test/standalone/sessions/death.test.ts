import { describe, expect, it } from 'vitest';
import { FORBIDDEN, TTL, on, rejection, sessionOf, sessionsIn } from '../support/world/helpers.ts';
import { contended, locked } from '../support/world/locked.ts';
import { editInLoop } from '../sim/life/edit-loop.ts';
import type { VirtualProcess } from '../sim/world/process.ts';
import { World } from '../support/world/world.ts';

function many(world: World, prefix: string, count: number): VirtualProcess[] {
  return Array.from({ length: count }, (_, index) => world.process(`${prefix}${index}`));
}

/** Creates a simulated cluster in which a process named `dead` has just crashed while holding lock `x`. */
async function crashedHolder(): Promise<World> {
  const world = new World();
  const dead = world.process('dead');
  await world.time.settled(dead.acquire('x'));
  await world.time.advance(20_000);
  dead.crash();
  return world;
}

describe('a dead lock holder', () => {
  it('is replaced by a waiter after about one TTL', async () => {
    const { world, time, b } = await crashedHolder();
    const { value: held, took } = await world.timed(b.acquire('x'));
    expect(took).toBeGreaterThan(TTL - 5_000 - 100);
    expect(took).toBeLessThan(TTL + 3_000);
    expect(b.eventsOf('session-revoked')).toHaveLength(1);
    await time.settled(held.release());
    // The revoked session is deleted one TTL later.
    await time.advance(TTL + 1_000);
    expect(sessionsIn(world).filter((name) => name.startsWith('dead'))).toEqual([]);
  });

  it('delays a waiter by one TTL in total, not by one TTL per lock', async () => {
    const { world, time } = new World();
    const [dead, b] = [world.process('dead'), world.process('b')];
    for (const lock of ['x', 'y', 'z']) await time.settled(dead.acquire(lock));
    dead.crash();
    await time.settled(b.acquire('x'));
    // Acquire `y` while the revoked session Lease still exists. Acquire `z` after that Lease was deleted. Neither call
    // may wait for another TTL.
    await time.advance(TTL - 5_000);
    await time.settled(b.acquire('y'), 3_000);
    await time.advance(4 * TTL);
    await time.settled(b.acquire('z'), 3_000);
  });

  it('delays a live waiter by only about one TTL, even with 20 dead waiters in the queue', async () => {
    const { world, time } = new World();
    const dead = world.process('dead');
    await time.settled(dead.acquire('x'));
    const waiters = many(world, 'w', 20);
    for (const [index, waiter] of waiters.entries()) {
      void waiter.acquire('x').catch(() => undefined);
      await time.runUntil(() => world.queue('x').length === index + 1, 2_000);
    }
    await time.advance(3_000);
    for (const process of [dead, ...waiters]) process.crash();
    const { value: held, took } = await world.timed(world.process('b').acquire('x'));
    expect(took).toBeLessThan(TTL + 14_500);
    expect(held.valid).toBe(true);
  });

  it.each(['acquire', 'tryAcquire'] as const)(
    "blocks %s for one TTL if the holder's session Lease was deleted",
    async (how) => {
      const { world, time, b } = await crashedHolder();
      world.store.removeByHand(sessionOf(world, 'dead').metadata.name);
      const startedAt = time.now;
      expect((await time.settled(b[how]('x')))?.valid).toBe(true);
      expect(time.now - startedAt).toBeGreaterThanOrEqual(TTL);
      expect(time.now - startedAt).toBeLessThan(TTL + 4_000);
    },
  );

  it('is detected even if the labels of its session keep changing', async () => {
    const { world } = await crashedHolder();
    editInLoop(world, sessionOf(world, 'dead').metadata.name, () => 300);
    const { took } = await world.timed(world.process('b').acquire('x'));
    expect(took).toBeLessThan(TTL + 4_000);
  });

  it('is detected by a process that retries acquire() with a timeout shorter than the TTL', async () => {
    const { time, b } = await crashedHolder();
    const startedAt = time.now;
    for (;;) {
      const outcome = b.acquire('x', { timeout: '3s' }).catch(() => undefined);
      if (await time.settled(outcome)) break;
      if (time.now - startedAt > 60_000) throw new Error('never recovered');
    }
    expect(time.now - startedAt).toBeLessThan(TTL + 6_000);
  });

  it('is revoked after an API outage, without a retry storm during the outage', async () => {
    const { world, time, b } = await crashedHolder();
    const waiting = b.acquire('x');
    await time.advance(10_000);
    const before = world.requests.length;
    const stop = world.injectEach(({ process, verb }) => process === 'b' && verb !== 'watch', {
      kind: 'unsent',
    });
    await time.advance(10_000);
    expect(world.requests.length - before).toBeLessThan(100);
    stop();
    await time.settled(waiting, TTL + 5_000);
  });

  it('does not cause a busy loop in a waiter that lacks permission to revoke sessions', async () => {
    const { world, time, b } = await crashedHolder();
    world.injectEach(on('b', 'replace', sessionOf(world, 'dead').metadata.name), FORBIDDEN);
    const waiting = rejection(b.acquire('x', { timeout: '60s' }));
    await time.settled(waiting);
    expect(world.requestsOn(sessionOf(world, 'dead').metadata.name).length).toBeLessThan(150);
  });
});

describe('tryAcquire', () => {
  it('returns undefined while a live process holds the lock', async () => {
    const { world, time, b, held } = await locked();
    await time.advance(600_000);
    const startedAt = time.now;
    const before = world.requests.length;
    expect(await time.settled(b.tryAcquire('x'))).toBeUndefined();
    expect(time.now - startedAt).toBeLessThan(50);
    expect(world.requestsOn('x', before)).toEqual(['b create', 'b get']);
    expect(world.queue('x')).toEqual([]);
    expect(held.valid).toBe(true);
    await time.settled(held.release());
    const other = await time.settled(b.tryAcquire('x'));
    expect(other?.valid).toBe(true);
  });

  it('takes one TTL to recover a lock whose holder died two TTLs ago', async () => {
    const { world, time, b, c } = await crashedHolder();
    const early = await time.settled(b.tryAcquire('x'));
    expect(early).toBeUndefined();
    await time.advance(2 * TTL + 2_000);
    const { value: held, took } = await world.timed(c.tryAcquire('x'));
    expect(held?.valid).toBe(true);
    expect(took).toBeLessThan(TTL * 1.1);
    expect(took).toBeGreaterThanOrEqual(TTL);
  });

  it('does not revoke a holder that renews late, even if an API server clock is far ahead', async () => {
    const { world, time, a, held, b } = await locked();
    await time.advance(TTL / 3 + 100);
    const [, ahead] = world.controlPlane.servers;
    if (ahead) {
      ahead.skew = 10 * TTL;
      b.requests.network.server = ahead;
    }
    const trying = b.tryAcquire('x');
    await time.advance(10);
    // Block the holder for half a TTL, so its next renewal is late. The session survives, because the previous renewal
    // is valid for 80 % of the TTL.
    a.host.stall(TTL * 0.5);
    await time.advance(TTL * 0.6);
    expect(held.valid).toBe(true);
    expect(await time.settled(trying)).toBeUndefined();
    expect(world.holders('x')).toHaveLength(1);
  });

  it('acquires a lock whose Lease exists but lists no holder or waiter', async () => {
    const { world, time } = new World();
    world.store.create({
      metadata: { name: 'x', labels: { 'leasehold.dev/role': 'lock' } },
      spec: { holderIdentity: '' },
    });
    const held = await time.settled(world.process('b').tryAcquire('x'));
    expect(held?.valid).toBe(true);
  });

  it('stops when its signal aborts', async () => {
    const { world, time, b } = await crashedHolder();
    world.store.removeByHand(sessionOf(world, 'dead').metadata.name);
    const stop = new AbortController();
    const trying = rejection(b.tryAcquire('x', { signal: stop.signal }));
    await time.advance(1_000);
    stop.abort();
    expect(await time.settled(trying, 100)).toMatchObject({ code: 'ABORTED' });
    await time.settled(b.close());
    expect(b.host.timers).toBe(0);
  });
});

describe('a missing session', () => {
  it('counts as dead only after a GET has confirmed that it is missing', async () => {
    const { world, time, a, waiting } = await contended(1_000);
    const { name } = sessionOf(world, 'a').metadata;
    const stop = world.injectEach(on('b', 'get', name), { kind: 'lose-request', after: 30 });
    // Process `b` sees this deletion on its watch. The event could refer to an earlier Lease with the same name, so `b`
    // must confirm the deletion with a GET.
    world.store.removeByHand(name);
    a.crash();
    await time.advance(60_000);
    expect(world.queue('x')).toHaveLength(1);
    const asked = world.requests.filter(on('b', 'get', name)).length;
    expect(asked).toBeLessThan(60);
    stop();
    await time.settled(waiting, 20_000);
  });
});
