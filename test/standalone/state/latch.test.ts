import { describe, expect, it } from 'vitest';
import type { Latch } from '../../../src/primitives/state/latch.ts';
import type { VirtualProcess } from '../sim/world/process.ts';
import { FORBIDDEN, on, rejection, outcomeOf } from '../support/world/helpers.ts';
import { World } from '../support/world/world.ts';

const NAME = 'imported';
const imported = (process: VirtualProcess, count = 3): Latch =>
  process.shared.latch(NAME, { count });

/** Returns a function that reports whether the promise has settled. */
function trackSettled(promise: Promise<unknown>): () => boolean {
  let isOver = false;
  const finish = (): void => void (isOver = true);
  promise.then(finish, finish);
  return () => isOver;
}

describe('a latch', () => {
  it('opens for all waiters when its count reaches zero, and stays open', async () => {
    const { world, time, a, b, c } = new World();
    const waiting = Promise.all([imported(a).wait(), imported(b).wait()]);
    const isOpen = trackSettled(waiting);
    await time.advance(1_000);
    expect(await time.settled(imported(c).countDown())).toBe(2);
    expect(await time.settled(imported(a).countDown())).toBe(1);
    await time.advance(120_000);
    expect(isOpen()).toBe(false);
    expect(await time.settled(imported(b).count())).toBe(1);
    expect(await time.settled(imported(b).countDown())).toBe(0);
    await time.settled(waiting, 50);
    await time.settled(imported(c).wait(), 50);
    expect(await time.settled(imported(c).countDown())).toBe(0);
    await time.settled(Promise.all([a, b, c].map((process) => process.close())));
    await time.settled(imported(world.process('d')).wait(), 50);
    expect(world.store.names()).toEqual([NAME]);
  });

  it('costs one GET per wait() and one watch per process, and no watch if the latch is already open', async () => {
    const { world, time, a, b } = new World();
    const waiting = Promise.all([imported(a).wait(), imported(a).wait()]);
    await time.advance(1_000);
    expect(world.requestsOn(NAME)).toEqual(['a get', 'a get', 'a watch']);
    const from = world.requests.length;
    expect(await time.settled(imported(b).countDown(3))).toBe(0);
    await time.settled(waiting);
    // The Lease did not exist when the waits started, so each waiter confirms the open latch with a GET.
    expect(world.requestsOn(NAME, from)).toEqual([
      'b get',
      'b create',
      'b replace',
      'a get',
      'a get',
    ]);
    const then = world.requests.length;
    await time.settled(imported(b).wait());
    await time.settled(imported(b).countDown());
    expect(world.requestsOn(NAME, then)).toEqual(['b get', 'b get']);
    expect(a.requests.watches.size).toBe(0);
    expect(a.host.timers).toBe(0);
  });

  it('batches concurrent countDown calls into one write', async () => {
    const { world, time, a } = new World();
    const left = Promise.all([1, 2, 3, 4].map(() => imported(a).countDown()));
    expect(await time.settled(left)).toEqual([2, 1, 0, 0]);
    expect(world.requestsOn(NAME)).toEqual(['a get', 'a create', 'a replace']);
  });

  it('is counted down exactly once if the response is lost', async () => {
    for (const lands of [20, 100, 2_000]) {
      const { world, time, a, b } = new World();
      await time.settled(imported(a).countDown());
      world.injectOnce(on('a', 'replace', NAME), { kind: 'late', after: 50, lands });
      const counting = imported(a).countDown();
      const waiting = trackSettled(imported(b).wait());
      await time.settled(counting);
      await time.advance(5_000);
      expect(waiting()).toBe(false);
      expect(await time.settled(imported(b).count())).toBe(1);
    }
  });

  it('can be reset and opened again', async () => {
    const { world, time, a, b } = new World();
    await time.settled(imported(a).countDown(3));
    await time.settled(imported(b).reset());
    expect(await time.settled(imported(a).count())).toBe(3);
    const waiting = imported(a).wait();
    const isOpen = trackSettled(waiting);
    await time.settled(imported(b).countDown(2));
    // Reset before the latch opens: the waiter keeps waiting for the new count.
    await time.settled(imported(b).reset());
    await time.settled(imported(b).countDown(2));
    await time.advance(1_000);
    expect(isOpen()).toBe(false);
    await time.settled(imported(b).countDown());
    await time.settled(waiting, 50);
    const from = world.requests.length;
    await time.settled(imported(world.process('c'), 3).reset());
    await time.settled(imported(world.process('d'), 3).reset());
    // The latch is already at its full count when `d` calls `reset()`, so `d` sends only a GET.
    expect(world.requestsOn(NAME, from)).toEqual(['c get', 'c replace', 'd get']);
  });

  it('releases its waiters even if it is reset immediately after opening', async () => {
    const { time, a, b } = new World();
    for (const isThere of [false, true]) {
      if (isThere) await time.settled(imported(b).countDown());
      const waiting = imported(a).wait();
      await time.advance(100);
      // Pause the waiter while the latch opens and is reset. When it resumes, the latch is already closed again.
      a.host.pause();
      await time.settled(imported(b).countDown(3));
      await time.settled(imported(b).reset());
      await time.settled(imported(b).countDown());
      a.host.resume();
      await time.settled(waiting, 50);
      await time.settled(imported(b).reset());
    }
  });

  it('restarts from the full count if it is deleted during a wait', async () => {
    const { world, time, a, b } = new World();
    await time.settled(imported(b).countDown(3));
    await time.settled(imported(b).reset());
    await time.settled(imported(b).countDown(1));
    const waiting = imported(a).wait();
    const isOpen = trackSettled(waiting);
    await time.advance(100);
    world.store.removeByHand(NAME);
    expect(await time.settled(imported(b).countDown(2))).toBe(1);
    await time.advance(1_000);
    expect(isOpen()).toBe(false);
    await time.settled(imported(b).countDown());
    await time.settled(waiting, 50);
  });

  it('stays closed if a stale API server cache returns an earlier, open latch with the same name', async () => {
    const { world, time, a, b } = new World();
    await time.settled(imported(b).countDown(3));
    world.store.removeByHand(NAME);
    expect(await time.settled(imported(b).countDown(1))).toBe(2);
    for (const server of world.controlPlane.servers) server.lag = 1;
    world.cacheLag = 3;
    const waiting = imported(a).wait();
    const isOpen = trackSettled(waiting);
    await time.advance(1_000);
    expect(isOpen()).toBe(false);
    await time.settled(imported(b).countDown(2));
    await time.settled(waiting, 1_000);
  });

  it('fails with STATE_DISAGREES if a process declares a different count, until reset() changes the count', async () => {
    const { time, a, b } = new World();
    await time.settled(imported(a).countDown());
    const disagrees = { code: 'STATE_DISAGREES' };
    for (const call of [
      () => imported(b, 4).countDown(),
      () => imported(b, 4).wait(),
      () => imported(b, 4).count(),
    ]) {
      expect(await time.settled(rejection(call()))).toMatchObject(disagrees);
    }
    const waiting = rejection(imported(a).wait());
    await time.advance(100);
    await time.settled(imported(b, 4).reset());
    expect(await time.settled(waiting)).toMatchObject(disagrees);
    expect(await time.settled(imported(b, 4).countDown())).toBe(3);
    expect(await time.settled(rejection(imported(a).countDown()))).toMatchObject(disagrees);
  });

  it('ends a wait on timeout, abort or close, without leaking timers or watches', async () => {
    const { world, time, a } = new World();
    const aborting = new AbortController();
    const timedOut = rejection(imported(a).wait({ timeout: '2s' }));
    const aborted = rejection(imported(a).wait({ signal: aborting.signal }));
    const closed = rejection(imported(a).wait({ timeout: '1h' }));
    await time.advance(1_000);
    aborting.abort();
    expect(await time.settled(aborted)).toMatchObject({ code: 'ABORTED' });
    expect(await time.settled(timedOut)).toMatchObject({ code: 'TIMEOUT' });
    await time.settled(a.close());
    expect(await closed).toMatchObject({ code: 'CLOSED' });
    expect(await rejection(imported(a).wait())).toMatchObject({ code: 'CLOSED' });
    expect(a.host.timers).toBe(0);
    expect(a.requests.watches.size).toBe(0);
    expect(world.store.names()).toEqual([]);
  });

  it('keeps a wait pending through an API outage', async () => {
    const { time, a, b } = new World();
    a.host.cut = true;
    const waiting = imported(a).wait();
    await time.advance(20_000);
    a.host.cut = false;
    await time.settled(imported(b).countDown(3));
    await time.settled(waiting, 30_000);
  });

  it('fails a wait with FORBIDDEN while the watch is denied, and works again afterwards', async () => {
    const { world, time, a } = new World();
    let mayWatch = false;
    world.injectEach(({ verb }) => verb === 'watch' && !mayWatch, FORBIDDEN);
    expect(await time.settled(outcomeOf(imported(a).wait()))).toBe('FORBIDDEN');
    mayWatch = true;
    const waiting = imported(a).wait();
    await time.advance(1_000);
    await time.settled(imported(world.process('b')).countDown(3));
    await time.settled(waiting);
  });

  it('rejects an invalid count without sending a request', async () => {
    const { world, a } = new World();
    for (const count of [0, -1, 0.5, 2e9, Number.NaN]) {
      expect(() => imported(a, count)).toThrow(/count of a latch must be from 1/);
      expect(await outcomeOf(imported(a).countDown(count))).toBe('INVALID_ARGUMENT');
    }
    expect(world.requests).toEqual([]);
  });
});
