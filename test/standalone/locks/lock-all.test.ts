import { describe, expect, it } from 'vitest';
import { untilAborted } from '../../../src/util/abort.ts';
import { isLeaseholdError } from '../../../src/util/errors.ts';
import { enclosingHolds } from '../../../src/primitives/hold/run-inside.ts';
import { TTL, on, rejection, sleep } from '../support/world/helpers.ts';
import { World } from '../support/world/world.ts';

function locksIn({ store }: World): string[] {
  return store.withRole('lock').sort();
}

describe('lockAll', () => {
  it('acquires the locks in the order of their Lease names, with two writes per lock', async () => {
    const { world, time, a } = new World();
    const held = await time.settled(a.locks.lockAll(['z', 'b', 'Y']).acquire());
    expect(held.valid).toBe(true);
    expect(held.validFor).toBeGreaterThan(0);
    expect(Object.keys(held.fences)).toEqual(['b', 'Y', 'z']);
    const isLock = (name: string): boolean => !name.startsWith('a-');
    const writes = (): string[] =>
      world.requests.filter(({ name }) => isLock(name)).map(({ verb, name }) => `${verb} ${name}`);
    const [first, second, third] = writes();
    expect([first, third]).toEqual(['create b', 'create z']);
    expect(second).toMatch(/^create y-/);
    await time.settled(held.release());
    expect(held.valid).toBe(false);
    expect(locksIn(world)).toEqual([]);
    expect(writes()).toHaveLength(6);
    expect(writes()[3]).toBe('remove z');
  });

  it("gives each lock a fencing token higher than the previous holder's and lower than the next holder's", async () => {
    const { time, a, b } = new World();
    const before = await time.settled(b.lock('x').acquire());
    await time.settled(before.release());
    const both = await time.settled(a.locks.lockAll(['x', 'y']).acquire());
    expect(both.fences.x).toBeGreaterThan(before.fence);
    expect(both.fences.y).toBeGreaterThan(both.fences.x);
    await time.settled(both.release());
    const after = await time.settled(b.lock('x').acquire());
    expect(after.fence).toBeGreaterThan(both.fences.x);
  });

  it('ignores duplicate names, and rejects an empty list', async () => {
    const { time, a } = new World();
    const same = a.locks.lockAll(['x', 'x']);
    expect(same.names).toEqual(['x']);
    const held = await time.settled(same.acquire());
    expect(Object.keys(held.fences)).toEqual(['x']);
    await time.settled(held.release());
    expect(() => a.locks.lockAll([])).toThrow(/at least one/);
    expect(() => a.locks.lockAll(['x', ''])).toThrow(/a name must be/);
  });

  it('accepts names such as __proto__ and constructor', async () => {
    const { time, a } = new World();
    const held = await time.settled(a.locks.lockAll(['__proto__', 'constructor']).acquire());
    expect(Object.keys(held.fences).sort()).toEqual(['__proto__', 'constructor']);
  });

  it('never deadlocks, in whatever order the names are given', { tags: 'long' }, async () => {
    const { world, time } = new World();
    let turns = 0;
    const work = async (name: string, names: readonly string[]): Promise<void> => {
      const { locks } = world.process(name);
      for (let turn = 0; turn < 20; turn += 1) {
        await locks.lockAll(names).run(async (held) => {
          await sleep(world, 30);
          expect(held.valid).toBe(true);
          turns += 1;
        });
      }
    };
    const all = [work('a', ['x', 'y', 'z']), work('b', ['z', 'x']), work('c', ['y', 'z', 'x'])];
    await time.settled(Promise.all(all));
    expect(turns).toBe(60);
    expect(locksIn(world)).toEqual([]);
  });

  it('applies one timeout to all locks, and releases the acquired locks on timeout', async () => {
    const { world, time, a, b } = new World();
    const [x, y] = await time.settled(Promise.all([b.lock('x').acquire(), b.lock('y').acquire()]));
    const from = time.now;
    const waiting = a.locks.lockAll(['w', 'x', 'y']).acquire({ timeout: 3_000 });
    waiting.catch(() => undefined);
    await time.advance(2_000);
    await time.settled(x.release());
    const error = await time.settled(rejection(waiting));
    expect(error).toMatchObject({ code: 'TIMEOUT' });
    expect(String(error)).toMatch(
      /: locks w, x, y were not all granted within 3000 ms: lock y was not .*: held by b-/,
    );
    expect(time.now - from).toBeLessThan(3_050);
    await time.advance(100);
    expect(locksIn(world)).toEqual(['y']);
    expect(y.valid).toBe(true);
    // The locks are released in reverse order.
    const removed = world.requests.filter(on('a', 'remove'));
    expect(removed.map(({ name }) => name)).toEqual(['x', 'w']);
  });

  it('releases the acquired locks on abort, and reports the abort reason', async () => {
    const { world, time, a, b } = new World();
    await time.settled(b.lock('y').acquire());
    const stop = new AbortController();
    const waiting = a.locks.lockAll(['x', 'y']).acquire({ signal: stop.signal });
    await time.advance(1_000);
    expect(locksIn(world)).toEqual(['x', 'y']);
    const reason = new Error('enough');
    stop.abort(reason);
    expect(await time.settled(rejection(waiting))).toMatchObject({
      code: 'ABORTED',
      cause: reason,
    });
    await time.advance(100);
    expect(locksIn(world)).toEqual(['y']);
  });

  it('reports TIMEOUT promptly even if the API server is unreachable for releasing the acquired locks', async () => {
    const { world, time, a, b } = new World();
    await time.settled(b.lock('y').acquire());
    const waiting = a.locks.lockAll(['x', 'y']).acquire({ timeout: 2_000 });
    const rejected = rejection(waiting);
    await time.advance(1_000);
    const from = time.now;
    const mend = world.injectEach(on('a'), { kind: 'lose-request' });
    expect(await time.settled(rejected)).toMatchObject({ code: 'TIMEOUT' });
    expect(time.now - from).toBeLessThan(1_600);
    mend();
    await time.advance(TTL * 3);
    expect(locksIn(world)).toEqual(['y']);
  });

  it('fails with LOST if one lock is lost during the wait for the next lock', async () => {
    const { world, time, a, b } = new World();
    const y = await time.settled(b.lock('y').acquire());
    const waiting = a.locks.lockAll(['w', 'x', 'y']).acquire();
    const rejected = rejection(waiting);
    await time.advance(2_000);
    world.store.removeByHand('x');
    const error = await time.settled(rejected, 1_000);
    expect(error).toMatchObject({ code: 'LOST' });
    expect(String(error)).toMatch(/: lock x was lost/);
    await time.advance(1_000);
    expect(locksIn(world).filter((name) => name !== 'x')).toEqual(['y']);
    expect(y.valid).toBe(true);
  });

  it('becomes invalid as soon as one of its locks is lost', async () => {
    const { world, time, a } = new World();
    const held = await time.settled(a.locks.lockAll(['x', 'y']).acquire());
    const { signal } = held;
    await time.advance(2_000);
    world.store.removeByHand('y');
    await time.advance(1_000);
    expect(held.valid).toBe(false);
    expect(held.validFor).toBe(0);
    expect(isLeaseholdError(signal.reason, 'LOST')).toBe(true);
    await time.settled(held.release());
    expect(world.store.peek('x')).toBeUndefined();
  });

  it('makes run() reject with LOST if one of the locks was lost while the callback ran', async () => {
    const { world, time, a } = new World();
    const running = a.locks.lockAll(['x', 'y']).run(async () => {
      await sleep(world, 2_000);
      world.store.removeByHand('x');
      await sleep(world, 1_000);
      return 'done';
    });
    expect(await time.settled(rejection(running))).toMatchObject({ code: 'LOST' });
    await time.advance(1_000);
    expect(world.holders('y')).toEqual([]);
  });

  it('releases the locks acquired so far if tryAcquire() finds the next lock taken', async () => {
    const { world, time, a, b } = new World();
    const y = await time.settled(b.lock('y').acquire());
    expect(await time.settled(a.locks.lockAll(['x', 'y', 'z']).tryAcquire())).toBeUndefined();
    expect(locksIn(world)).toEqual(['y']);
    expect(world.requests.filter(({ name }) => name === 'z')).toEqual([]);
    await time.settled(y.release());
    const held = await time.settled(a.locks.lockAll(['x', 'y', 'z']).tryAcquire());
    expect(held?.valid).toBe(true);
  });

  it('detects when the callback of run() tries to acquire one of the same locks again', async () => {
    const { world, time, a } = new World();
    const all = a.locks.lockAll(['x', 'y']);
    await time.settled(
      all.run(async (held) => {
        expect(await rejection(a.lock('y').acquire())).toMatchObject({ code: 'REENTRANT' });
        expect(await rejection(all.acquire())).toMatchObject({ code: 'REENTRANT' });
        const reading = a.lock('x', { mode: 'shared' }).acquire();
        expect(await rejection(reading)).toMatchObject({ code: 'DEADLOCK' });
        const inner = await a.locks.lockAll(['y', 'z']).acquire({ reentrant: true });
        expect(inner.fences.y).toBe(held.fences.y);
        await inner.release();
        expect(held.valid).toBe(true);
        expect(world.holders('y')).toHaveLength(1);
        expect(enclosingHolds()).toHaveLength(2);
      }),
    );
    expect(locksIn(world)).toEqual([]);
  });

  it('releases the acquired locks if a later lock fails with REENTRANT', async () => {
    const { world, time, a } = new World();
    await time.settled(
      a.lock('y').run(async () => {
        const error = await rejection(a.locks.lockAll(['x', 'y', 'z']).acquire());
        expect(error).toMatchObject({ code: 'REENTRANT' });
        await sleep(world, 100);
        expect(locksIn(world)).toEqual(['y']);
      }),
    );
  });

  it('aborts the callback of run() on close(), and releases the locks only after the callback has ended', async () => {
    const { world, time, a } = new World();
    const order: string[] = [];
    const running = a.locks.lockAll(['x', 'y']).run(async ({ signal }) => {
      await untilAborted(signal);
      await sleep(world, 500);
      expect(world.holders('x')).toHaveLength(1);
      order.push('work');
    });
    running.catch(() => undefined);
    await time.advance(1_000);
    await time.settled(a.close());
    order.push('closed');
    expect(order).toEqual(['work', 'closed']);
    expect(locksIn(world)).toEqual([]);
  });

  it('leaves no blocking entry if a CREATE takes effect after its timeout', async () => {
    const { world, time, a, b } = new World();
    const y = await time.settled(b.lock('y').acquire());
    world.injectOnce(on('a', 'create', 'x'), { kind: 'late', after: 20, lands: 4_000 });
    const rejected = rejection(a.locks.lockAll(['x', 'y']).acquire({ timeout: 2_000 }));
    expect(await time.settled(rejected)).toMatchObject({ code: 'TIMEOUT' });
    await time.settled(y.release());
    const held = await time.settled(b.locks.lockAll(['y', 'x']).acquire(), 4 * TTL);
    expect(held.valid).toBe(true);
    await time.advance(10_000);
    expect(held.valid).toBe(true);
  });

  it('returns from an aborted tryAcquire() immediately, without waiting to release the acquired locks', async () => {
    const { world, time, a, b } = new World();
    await time.settled(b.acquire('y'));
    world.injectOnce(on('a', 'remove', 'x'), { kind: 'slow', there: 100, back: 5_000 });
    const stop = new AbortController();
    const trying = a.locks.lockAll(['x', 'y']).tryAcquire({ signal: stop.signal });
    await time.advance(1_000);
    stop.abort();
    expect(await time.settled(trying, 1)).toBeUndefined();
    await time.settled(b.acquire('x'), 50);
  });
});
