import { describe, expect, it } from 'vitest';
import type { VirtualProcess } from '../sim/world/process.ts';
import type { Held } from '../../../src/primitives/lock/held.ts';
import { rejection, sleep } from './world/helpers.ts';
import { locked } from './world/locked.ts';
import { World } from './world/world.ts';

describe('waiters of one process', () => {
  it('take turns without a request', async () => {
    const { world, time, a } = new World();
    let running = 0;
    const works = Array.from({ length: 100 }, async () => {
      const held = await a.acquire('x');
      running += 1;
      expect(running).toBe(1);
      await sleep(world, 1);
      running -= 1;
      await held.release();
    });
    await time.settled(Promise.all(works));
    expect(world.invariants.grants).toBe(100);
    // It watches whether others wait, as so many turns in a row call for it.
    const writes = world.requestsOn('x').filter((request) => request !== 'a watch');
    expect(writes).toEqual(['a create', 'a remove']);
    await world.closeAll(a);
  });

  it('give way to others after 16 turns in a row', async () => {
    const { world, time, a, b } = new World();
    const order: string[] = [];
    const first = await time.settled(a.acquire('x'));
    const works = Array.from({ length: 60 }, async () => {
      const held = await a.acquire('x');
      order.push('a');
      await sleep(world, 50);
      await held.release();
    });
    const other = (async () => {
      const held = await b.acquire('x');
      order.push('b');
      await held.release();
    })();
    await time.runUntil(() => world.queue('x').length === 1, 1_000);
    await time.advance(1_500);
    await first.release();
    await time.settled(Promise.all([...works, other]));
    expect(order.indexOf('b')).toBeGreaterThan(0);
    expect(order.indexOf('b')).toBeLessThanOrEqual(17);
    await world.closeAll(a, b);
  });

  it('give way also when no more watches may be opened', async () => {
    const { world, time, a, b } = new World();
    const others = Array.from({ length: 100 }, (_, index) => a.acquire(`other-${String(index)}`));
    await time.settled(Promise.all(others));
    await time.advance(2_000);
    let stopped = false;
    const work = async (): Promise<void> => {
      while (!stopped) {
        const held = await a.acquire('x');
        await sleep(world, 10);
        await held.release();
      }
    };
    const works = [work(), work()];
    const held = await time.settled(b.acquire('x'), 5_000);
    stopped = true;
    await time.settled(held.release());
    await time.settled(Promise.all(works));
  });

  it('have fences below that of whoever comes next, however many turns they take', async () => {
    const { world, time, a, b } = new World();
    // So that its next grant is two versions later.
    await world.passOn(b.acquire('y'));
    let last = 0n;
    const work = async (): Promise<void> => {
      for (let turn = 0; turn < 75_000; turn += 1) {
        const held = await a.acquire('x');
        last = held.fence;
        await held.release();
      }
    };
    await time.settled(Promise.all([work(), work()]));
    expect((await time.settled(b.acquire('x'))).fence).toBeGreaterThan(last);
  });

  it('may be released in the very moment of the grant, again and again', async () => {
    const { world, time, a } = new World();
    const churn = async (): Promise<void> => {
      for (let turn = 0; turn < 30; turn += 1) {
        const held = await a.acquire('x');
        const releasing = held.release();
        const other = await a.tryAcquire('x');
        await other?.release();
        await releasing;
      }
    };
    await time.settled(Promise.all([churn(), churn(), churn()]));
    await world.closeAll(a);
  });

  it('may come at the very moment at which a turn is told to be over', async () => {
    const { world, time } = new World();
    const late: Promise<void>[] = [];
    const a: VirtualProcess = world.process('a', {
      onEvent: ({ type }) => {
        if (type === 'released' && late.length < 2)
          late.push(a.lock('x').run(() => sleep(world, 5)));
      },
    });
    const works = [1, 2].map(() => a.lock('x').run(() => sleep(world, 5)));
    await time.settled(Promise.all(works));
    await time.settled(Promise.all(late));
    // One entry for all of them.
    expect(world.requestsOn('x')).toEqual(['a create', 'a remove']);
  });

  it('may come at the very moment at which a write becomes a read', async () => {
    const { world, time } = new World();
    const writing: Promise<Held>[] = [];
    const a: VirtualProcess = world.process('a', {
      onEvent: ({ type }) => {
        if (type === 'released' && writing.length === 0) writing.push(a.acquire('x'));
      },
    });
    const reading = await time.settled(a.downgrade('x', await time.settled(a.acquire('x'))));
    await time.advance(1_000);
    expect(world.queue('x')).toHaveLength(1);
    await time.settled(reading.release());
    await time.settled(Promise.all(writing));
  });

  it('may come at the very moment at which a release finds the session lost', async () => {
    const { world, time, a, held: x } = await locked();
    const y = await time.settled(a.acquire('y'));
    const next = new Promise<Held>((resolve) => {
      y.signal.addEventListener('abort', () => resolve(a.acquire('x')));
    });
    a.host.schedule(1, () => void x.release());
    a.host.pause();
    await time.advance(60_000);
    const before = world.requests.length;
    a.host.resume();
    await time.settled(next, 60_000);
    const joined = world.requestsOn('x', before).filter((request) => request === 'a patch');
    expect(joined).toHaveLength(1);
  });
});

describe('inside of run', () => {
  it('the same lock is refused, or shared when asked for', async () => {
    const { world, time, a } = new World();
    const work = a.lock('x').run(async (outer) => {
      const error = await rejection(a.lock('x').acquire());
      expect(error).toMatchObject({ code: 'REENTRANT' });
      expect(await rejection(a.lock('x').tryAcquire())).toMatchObject({ code: 'REENTRANT' });
      const inner = await a.lock('x').acquire({ reentrant: true });
      expect(inner.fence).toBe(outer.fence);
      await inner.release();
      expect(outer.valid).toBe(true);
      return 'result';
    });
    expect(await time.settled(work)).toBe('result');
    expect(world.requestsOn('x')).toEqual(['a create', 'a remove']);
  });

  it('an error of the work is passed on, and the lock released', async () => {
    const { world, time, a } = new World();
    const work = rejection(a.lock('x').run(() => Promise.reject(new Error('of the work'))));
    expect(await time.settled(work)).toMatchObject({ message: 'of the work' });
    expect(world.store.peek('x')).toBeUndefined();
  });
});

describe('closing', () => {
  it('refuses waiters, releases holds, and leaves no Lease and no timer', async () => {
    const { world, time, a, b } = await locked();
    await time.settled(b.acquire('y'));
    const waiting = rejection(a.acquire('y', { timeout: '1h' }));
    await time.advance(2_000);
    await time.settled(a.close());
    expect(await time.settled(waiting)).toMatchObject({ code: 'CLOSED' });
    expect(world.store.peek('x')).toBeUndefined();
    expect(world.queue('y')).toEqual([]);
    expect(a.host.timers).toBe(0);
    const late = rejection(a.acquire('z', { timeout: '1h' }));
    expect(await time.settled(late)).toMatchObject({ code: 'CLOSED' });
    expect(a.host.timers).toBe(0);
    await world.closeAll(b);
  });

  it.each<[string, (process: VirtualProcess) => Promise<unknown>]>([
    ['a lock', (process) => process.lock('x').acquire()],
    ['several locks', (process) => process.locks.lockAll(['x', 'y']).acquire()],
    ['a read', (process) => process.lock('x', { mode: 'shared' }).acquire()],
    ['a permit', (process) => process.locks.semaphore('x', 1).acquire()],
  ])('does not wait for others who hold, right after %s was asked for', async (_, acquire) => {
    const { world, time, b } = await locked();
    const waiting = rejection(acquire(b));
    await time.settled(b.close(), 1_000);
    expect(await time.settled(waiting)).toMatchObject({ code: 'CLOSED' });
    expect(world.queue('x')).toEqual([]);
  });

  it('does not wait for a try that may take a ttl', async () => {
    const { world, time, a, b } = await locked();
    a.crash();
    world.store.removeByHand(world.store.names().find((name) => name.startsWith('a-')) ?? '');
    const trying = rejection(b.tryAcquire('x'));
    await time.advance(100);
    await time.settled(b.close(), 1_000);
    expect(await time.settled(trying)).toMatchObject({ code: 'CLOSED' });
    expect(b.host.timers).toBe(0);
  });
});
