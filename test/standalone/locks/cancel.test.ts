import { describe, expect, it } from 'vitest';
import type { Observer } from '../../../src/util/events.ts';
import { on, rejection, sessionsIn, sleep } from '../support/world/helpers.ts';
import { locked } from '../support/world/locked.ts';
import { World } from '../support/world/world.ts';

async function heldAndAwaited() {
  const { world, time, a, b, c, held } = await locked();
  const stop = new AbortController();
  const waiting = rejection(b.acquire('x', { signal: stop.signal }));
  waiting.catch(() => undefined);
  await world.time.runUntil(() => world.queue('x').length === 1, 1_000);
  return { world, time, a, b, c, held, stop, waiting };
}

describe('canceling a wait for a lock', () => {
  it('removes the queue entry with a single PATCH', async () => {
    const { world, time, a, b, held, stop, waiting } = await heldAndAwaited();
    await time.advance(3_000);
    const before = world.requests.length;
    stop.abort();
    expect(await time.settled(waiting)).toMatchObject({ code: 'ABORTED' });
    await time.advance(100);
    expect(world.requestsOn('x', before)).toEqual(['b patch']);
    expect(world.queue('x')).toEqual([]);
    expect(held.valid).toBe(true);
    await time.settled(held.release());
    await world.closeAll(a, b);
  });

  it('leaves the queue empty if no request has been sent yet', async () => {
    const { world, time, b } = await locked();
    const stop = new AbortController();
    const waiting = rejection(b.acquire('x', { signal: stop.signal }));
    stop.abort();
    expect(await time.settled(waiting)).toMatchObject({ code: 'ABORTED' });
    await time.advance(1_000);
    expect(world.queue('x')).toEqual([]);
  });

  it('leaves the lock available to others, at any moment of a handover', async () => {
    for (let delay = 0; delay < 8; delay += 0.5) {
      const { world, time, a, b, c, held, stop, waiting } = await heldAndAwaited();
      await time.advance(2_000);
      const releasing = held.release();
      await time.advance(delay);
      stop.abort();
      const outcome = Promise.race([waiting.catch(() => 'granted'), sleep(world, 500)]);
      await time.settled(Promise.all([outcome, releasing]));
      await time.settled(b.locks.close());
      await world.acquireAndRelease(c.acquire('x'), 1_000);
      await world.closeAll(a, b, c);
    }
  });

  it('does not block other processes if the PATCH to join the queue arrives after the cancellation', async () => {
    const { world, time, a, b, c, held } = await locked();
    world.injectOnce(on('b', 'patch', 'x'), { kind: 'late', after: 20, lands: 3_000 });
    const stop = new AbortController();
    const waiting = rejection(b.acquire('x', { signal: stop.signal }));
    await time.advance(30);
    stop.abort();
    expect(await time.settled(waiting)).toMatchObject({ code: 'ABORTED' });
    await time.advance(5_000);
    // The delayed PATCH has now been stored, so the queue contains an entry for the canceled wait.
    expect(world.queue('x')).toHaveLength(1);
    await time.settled(held.release());
    const next = await time.settled(c.acquire('x'), 5_000);
    expect(next.valid).toBe(true);
    await time.settled(next.release());
    await time.settled(Promise.all([a.close(), b.close(), c.close()]));
    expect(world.store.peek('x')).toBeUndefined();
  });
});

describe('a lock wait with a timeout or signal', () => {
  it('rejects with TIMEOUT on time, and leaves nothing in the queue', async () => {
    const { world, time, a, b, held } = await locked();
    const startedAt = time.now;
    const waiting = rejection(b.acquire('x', { timeout: '5s' }));
    expect(await time.settled(waiting)).toMatchObject({ code: 'TIMEOUT' });
    expect(world.queue('x')).toEqual([]);
    expect(time.now - startedAt).toBeGreaterThanOrEqual(5_000);
    expect(time.now - startedAt).toBeLessThan(5_100);
    await time.settled(held.release());
    await world.closeAll(a, b);
  });

  it('times out even while the API server is unreachable', async () => {
    const { world, time, a } = new World();
    a.host.cut = true;
    const waiting = rejection(a.acquire('x', { timeout: '3s' }));
    expect(await time.settled(waiting, 3_100)).toMatchObject({ code: 'TIMEOUT' });
    const closing = time.settled(a.close(), 60_000);
    await closing;
    expect(a.host.timers).toBe(0);
    expect(sessionsIn(world)).toEqual([]);
  });

  it('leaves the queue even if the first PATCH to remove the queue entry is lost', async () => {
    const { world, time, stop } = await heldAndAwaited();
    await time.advance(100);
    world.injectOnce(on('b', 'patch'), { kind: 'unsent' });
    stop.abort();
    await time.advance(1_000);
    expect(world.queue('x')).toEqual([]);
  });

  it('releases the lock if a listener for the "acquired" event aborts the wait', async () => {
    const { world, time } = new World();
    const stop = new AbortController();
    const onEvent: Observer = ({ type }) => {
      if (type === 'acquired') stop.abort();
    };
    const waiting = world.process('c', { onEvent }).acquire('x', { signal: stop.signal });
    expect(await time.settled(rejection(waiting))).toMatchObject({ code: 'ABORTED' });
    await time.advance(100);
    expect(world.holders('x')).toEqual([]);
  });

  it('rejects without a request if the signal is already aborted', async () => {
    const { world, a } = new World();
    const error = await rejection(a.acquire('x', { signal: AbortSignal.abort() }));
    expect(error).toMatchObject({ code: 'ABORTED' });
    expect(world.requests).toEqual([]);
  });
});
