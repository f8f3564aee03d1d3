import { describe, expect, it } from 'vitest';
import type { Semaphore } from '../../../src/primitives/hold/semaphore.ts';
import { TestCluster } from '../../../src/testing/index.ts';
import type { VirtualProcess } from '../sim/world/process.ts';
import { FORBIDDEN, TTL, on, rejection, sessionOf } from '../support/world/helpers.ts';
import { World } from '../support/world/world.ts';

const gpu = (process: VirtualProcess, permits = 3): Semaphore =>
  process.locks.semaphore('gpu', permits);

describe('a semaphore', () => {
  it('admits as many holders as it has permits', async () => {
    const { world, time, d } = new World();
    const processes = ['a', 'b', 'c'].map((name) => world.process(name));
    const held = [];
    for (const process of processes) held.push(await time.settled(gpu(process).acquire()));
    expect(await time.settled(gpu(d).tryAcquire())).toBeUndefined();
    expect(held.map(({ valid }) => valid)).toEqual([true, true, true]);
    const waiting = gpu(d).acquire();
    await time.advance(1_000);
    await time.settled(held[1]?.release() ?? Promise.resolve());
    const next = await time.settled(waiting, 50);
    for (const one of [next, ...held]) await time.settled(one.release());
    expect(world.store.peek('gpu')).toBeUndefined();
  });

  it('advises a lock of the same name to take all permits, which then runs alone', async () => {
    const { time, a, b } = new World();
    const held = await time.settled(gpu(a).acquire());
    expect(String(await time.settled(rejection(b.acquire('gpu'))))).toContain('all of its permits');
    expect(await time.settled(gpu(b).tryAcquire({ permits: 3 }))).toBeUndefined();
    await time.settled(held.release());
    await time.settled(gpu(b).acquire({ permits: 3 }));
    expect(await time.settled(gpu(a).tryAcquire())).toBeUndefined();
  });

  it('releases 50 permits of one process in two writes, and keeps its other permit', async () => {
    const { world, time, a, b } = new World();
    const calls = Array.from({ length: 51 }, () => gpu(a, 51).acquire());
    const [kept, ...held] = await time.settled(Promise.all(calls));
    const waiting = gpu(b, 51).acquire({ permits: 50 });
    await time.advance(2_000);
    const before = world.requests.length;
    await time.settled(Promise.all(held.map((one) => one.release())));
    expect(world.requests.slice(before).filter(on('a', undefined, 'gpu'))).toHaveLength(2);
    await time.settled(waiting, 50);
    expect(kept?.valid).toBe(true);
    expect(world.holders('gpu')).toHaveLength(2);
  });

  it('keeps its watch when a process that already has the maximum of 100 watches acquires a second permit', async () => {
    const { time, store, a } = new World();
    for (let lock = 0; lock < 99; lock += 1) await time.settled(a.acquire(`lock-${lock}`));
    const first = await time.settled(gpu(a).acquire());
    await time.advance(5_000);
    const second = await time.settled(gpu(a).acquire());
    await time.advance(20_000);
    store.removeByHand('gpu');
    await time.advance(1_000);
    expect([first.valid, second.valid]).toEqual([false, false]);
  });

  it('does not let small requests overtake a large one', async () => {
    const { time, a, b, c } = new World();
    const first = await time.settled(gpu(a).acquire({ permits: 2 }));
    const many = gpu(b).acquire({ permits: 3 });
    await time.advance(100);
    let isFew = false;
    const few = gpu(c).acquire();
    void few.then(() => (isFew = true));
    await time.advance(5_000);
    expect(isFew).toBe(false);
    await time.settled(first.release());
    const all = await time.settled(many, 50);
    await time.advance(1_000);
    expect(isFew).toBe(false);
    await time.settled(all.release());
    await time.settled(few, 50);
  });

  it('does not let a current holder overtake waiters to get more permits', async () => {
    const { world, time, a, b, c } = new World();
    const two = await time.settled(gpu(a).acquire({ permits: 2 }));
    const one = await time.settled(gpu(b).acquire());
    const many = gpu(c).acquire({ permits: 3 });
    await time.advance(100);
    // Process `a` last read the Lease before `c` joined the queue, so the cached Lease shows no waiter. Process `a`
    // must still queue behind `c`.
    const few = gpu(a).acquire();
    await time.advance(100);
    expect(world.queue('gpu')).toHaveLength(2);
    await time.settled(two.release());
    await time.advance(100);
    expect(world.holders('gpu')).toHaveLength(1);
    await time.settled(one.release());
    await world.acquireAndRelease(many, 50);
    await time.settled(few, 50);
  });

  it('can be acquired and released several times by one process', async () => {
    const { world, time, a } = new World();
    const held = await time.settled(Promise.all([1, 2, 3].map(() => gpu(a).acquire())));
    expect(world.holders('gpu')).toHaveLength(3);
    const more = [1, 2, 3].map(() => gpu(a).acquire());
    await time.advance(1_000);
    expect(world.queue('gpu')).toHaveLength(1);
    for (const one of held) await time.settled(one.release());
    for (const one of await time.settled(Promise.all(more))) await time.settled(one.release());
    await world.closeAll(a);
  });

  it('grants all concurrent tryAcquire calls if there are enough permits', async () => {
    const { world, time } = new World();
    const processes = Array.from({ length: 12 }, (_, index) => world.process(`p${index}`));
    const tries = processes.flatMap((process) => [
      gpu(process, 24).tryAcquire(),
      gpu(process, 24).tryAcquire(),
    ]);
    const held = await time.settled(Promise.all(tries), TTL);
    expect(held.filter((one) => one?.valid)).toHaveLength(24);
    expect(await time.settled(gpu(world.process('late'), 24).tryAcquire())).toBeUndefined();
    for (const one of held) await time.settled(one?.release() ?? Promise.resolve(), TTL);
    expect(world.store.peek('gpu')).toBeUndefined();
  });

  it('grants a tryAcquire while other calls of the same process are still acquiring', async () => {
    const { time, a } = new World();
    const acquiring = [gpu(a).acquire(), gpu(a).acquire()];
    const tried = await time.settled(gpu(a).tryAcquire());
    expect(tried?.valid).toBe(true);
    await time.settled(Promise.all(acquiring));
    // tryAcquire must not overtake a waiter.
    const waiting = gpu(a).acquire({ permits: 2 });
    await time.advance(100);
    await time.settled(tried?.release() ?? Promise.resolve());
    expect(await time.settled(gpu(a).tryAcquire())).toBeUndefined();
    for (const one of acquiring) await time.settled((await one).release());
    await time.settled(waiting);
  });

  it("makes tryAcquire() read the holder's session only once if one process holds all permits", async () => {
    const { world, time, a, b } = new World();
    await time.settled(Promise.all([1, 2, 3].map(() => gpu(a).acquire())));
    expect(await time.settled(gpu(b).tryAcquire())).toBeUndefined();
    expect(world.requestsOn(sessionOf(world, 'a').metadata.name)).toEqual(['a create', 'b get']);
  });

  it('fails tryAcquire with FORBIDDEN instead of reporting that no permit is free', async () => {
    const { world, time, a, b } = new World();
    await time.settled(gpu(a).acquire());
    world.injectEach(on('b', 'replace', 'gpu'), FORBIDDEN);
    expect(await rejection(time.settled(gpu(b).tryAcquire()))).toMatchObject({ code: 'FORBIDDEN' });
  });

  it(
    'recovers the permits of a dead process while other holders come and go',
    { tags: 'long' },
    async () => {
      const { world, time } = new World();
      const [dead, b, c] = [world.process('dead'), world.process('b'), world.process('c')];
      await time.settled(gpu(dead).acquire({ permits: 2 }));
      dead.crash();
      const until = time.now + 3 * TTL;
      const busy = [b, c].map(async (process) => {
        while (time.now < until) {
          const held = await gpu(process).acquire();
          await new Promise<void>((resolve) => time.schedule(200, resolve));
          await held.release();
        }
      });
      await time.settled(Promise.all(busy), 4 * TTL);
      expect(world.holders('gpu')).toEqual([]);
    },
  );

  it('leaves no Lease behind if close() is called inside run() or during tryAcquire()', async () => {
    const { world, time, a, b } = new World();
    await time.settled(
      gpu(a).run(() => a.close()),
      TTL,
    );
    const held = await time.settled(gpu(b).acquire());
    world.injectOnce(on('b', 'replace', 'gpu'), { kind: 'slow', there: 100, back: 500 });
    const trying = gpu(b).tryAcquire();
    await time.advance(400);
    await time.settled(b.close(), TTL);
    expect(held.valid).toBe(false);
    expect((await time.settled(trying.catch(() => undefined)))?.valid ?? false).toBe(false);
    expect(world.store.names()).toEqual([]);
  });

  it('is no longer watched after it has been idle for a while', async () => {
    const { world, time, a } = new World();
    const held = await time.settled(gpu(a).acquire());
    await time.advance(2_000);
    await time.settled(held.release());
    await time.advance(6_000);
    const before = world.requests.length;
    await world.acquireAndRelease(gpu(a).acquire());
    // The process has closed the watch and dropped the cached Lease. So the next acquisition starts with a CREATE
    // again.
    expect(world.requestsOn('gpu', before)).toEqual(['a create', 'a remove']);
    await time.settled(a.close());
    expect(a.host.timers).toBe(0);
  });

  it('fails with PERMITS_DISAGREE if a live holder uses the name as another kind of lock, but ignores a dead holder', async () => {
    const { world, time, a, b } = new World();
    await time.settled(gpu(a).acquire());
    const refused = { code: 'PERMITS_DISAGREE' };
    expect(await rejection(time.settled(b.lock('gpu').tryAcquire()))).toMatchObject(refused);
    expect(await rejection(time.settled(b.lock('gpu').acquire()))).toMatchObject(refused);
    expect(world.queue('gpu')).toEqual([]);
    a.crash();
    await time.advance(TTL + 1_000);
    const held = await time.settled(b.lock('gpu').acquire(), 2 * TTL);
    expect(held.valid).toBe(true);
    expect(await rejection(time.settled(gpu(world.c).acquire()))).toMatchObject(refused);
  });

  it('uses the limit from the resize annotation', async () => {
    const { world, time, a, b, c } = new World();
    const first = await time.settled(gpu(a).acquire({ permits: 3 }));
    const second = gpu(b).acquire({ permits: 2 });
    await time.advance(1_000);
    const permits = (text: string | null): void => {
      world.store.editByHand('gpu', { annotations: { 'leasehold.dev/permits': text } });
    };
    permits('limit=5 stated=3');
    const held = await time.settled(second, 1_000);
    permits('limit=1 stated=3');
    await time.settled(first.release());
    expect(await time.settled(gpu(c).tryAcquire())).toBeUndefined();
    expect(held.valid).toBe(true);
    await time.settled(held.release());
    // The Lease and its resize annotation are kept even without holders.
    expect(world.holders('gpu')).toEqual([]);
    expect(world.store.peek('gpu')).toBeDefined();
    await world.acquireAndRelease(gpu(c).acquire(), 1_000);
    permits('limit=0 stated=3');
    expect(await time.settled(gpu(c).tryAcquire())).toBeUndefined();
  });

  it('rejects a request for an invalid number of permits', async () => {
    const { world, a } = new World();
    for (const permits of [0, -1, 1.5, 4, Number.NaN]) {
      await expect(gpu(a).acquire({ permits })).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
    }
    expect(world.requests).toEqual([]);
  });

  it('rejects an invalid total number of permits', async () => {
    await using cluster = new TestCluster();
    const { leasehold } = cluster.process('a');
    for (const permits of [0, 1.5, 1_000_001]) {
      expect(() => leasehold.semaphore('gpu', { permits })).toThrow(
        /must have 1 to 1,000,000 permits/,
      );
    }
  });
});
