import { describe, expect, it } from 'vitest';
import type { VirtualProcess } from '../sim/world/process.ts';
import type { Held } from '../../../src/primitives/hold/held.ts';
import { rejection, sleep } from '../support/world/helpers.ts';
import { locked } from '../support/world/locked.ts';
import { World } from '../support/world/world.ts';

describe('callers of one lock in the same process', () => {
  it('hand the lock to each other without API requests', async () => {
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
    // Ignore the watch request. After 16 consecutive local handovers, the process opens a watch to see whether other
    // processes are waiting.
    const writes = world.requestsOn('x').filter((request) => request !== 'a watch');
    expect(writes).toEqual(['a create', 'a remove']);
    await world.closeAll(a);
  });

  it('hand the lock to a waiting process at the first release after 16 round trips', async () => {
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
    await time.settled(Promise.all([first.release(), ...works, other]));
    expect(order.indexOf('b')).toBe(4);
    await world.closeAll(a, b);
  });

  it('hand the lock to a waiting process even after reaching the limit of 100 watches', async () => {
    const { world, time, a, b } = new World();
    const others = Array.from({ length: 100 }, (_, index) => a.acquire(`other-${index}`));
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

  it(
    'get lower fencing tokens than the next process, even after 150,000 local handovers',
    { tags: 'long' },
    async () => {
      const { world, time, a, b } = new World();
      // Fencing tokens are derived from resourceVersions, so every write raises the next token. Create the session of `b`
      // now, to keep the token of `b` as low as possible.
      await world.acquireAndRelease(b.acquire('y'));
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
    },
  );

  it('can acquire and immediately release the lock in concurrent loops', async () => {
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

  it('need no extra API request to call acquire() from a listener for the "released" event', async () => {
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
    // One CREATE and one DELETE show that all four callers shared a single holder entry in the Lease.
    expect(world.requestsOn('x')).toEqual(['a create', 'a remove']);
  });

  it('queue correctly when they acquire from an event listener during a downgrade', async () => {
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

  it('send only one PATCH to join the queue when acquire() races with release() after a session loss', async () => {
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

describe('inside Lock.run', () => {
  it('acquiring the same lock fails with REENTRANT, unless reentrant is set', async () => {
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

  it('an error thrown by the work is rethrown, and the lock is released', async () => {
    const { world, time, a } = new World();
    const work = rejection(a.lock('x').run(() => Promise.reject(new Error('of the work'))));
    expect(await time.settled(work)).toMatchObject({ message: 'of the work' });
    expect(world.store.peek('x')).toBeUndefined();
  });
});

describe('closing a client', () => {
  it('rejects waiters, releases holds, and leaves no Lease or timer behind', async () => {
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
    ['a read lock', (process) => process.lock('x', { mode: 'shared' }).acquire()],
    ['a permit', (process) => process.locks.semaphore('x', 1).acquire()],
  ])('finishes within a second while a request for %s is pending', async (_, acquire) => {
    const { world, time, b } = await locked();
    const waiting = rejection(acquire(b));
    await time.settled(b.close(), 1_000);
    expect(await time.settled(waiting)).toMatchObject({ code: 'CLOSED' });
    expect(world.queue('x')).toEqual([]);
  });

  it("interrupts a tryAcquire() that is waiting for a dead holder's session to expire", async () => {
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
