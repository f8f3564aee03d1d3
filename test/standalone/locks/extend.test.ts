import { describe, expect, it } from 'vitest';
import type { Held, HeldAll } from '../../../src/index.ts';
import { TestCluster } from '../../../src/testing/index.ts';
import { BACKENDS } from '../support/world/backends.ts';
import { rejection } from '../support/world/helpers.ts';
import { locked } from '../support/world/locked.ts';

const LIMITED = { atMost: '5s' } as const;

function errorOf(held: Held | HeldAll, duration: string | number = '5s'): unknown {
  try {
    held.extend(duration);
    return undefined;
  } catch (error) {
    return error;
  }
}

describe.each(BACKENDS)('extend() on %s', (_, start) => {
  it.each(['lock', 'read lock', 'semaphore'])(
    'keeps a %s while the work makes progress, and passes it on when the work hangs',
    async (kind) => {
      await using cluster = new TestCluster();
      const locksOf = await start(cluster);
      const [own, other] = [locksOf('own'), locksOf('other')];
      const [mine, theirs] =
        kind === 'semaphore'
          ? [own.semaphore('x', { permits: 1 }), other.semaphore('x', { permits: 1 })]
          : [own.readWriteLock('x')[kind === 'lock' ? 'write' : 'read'], other.lock('x')];
      const held = await cluster.settled(mine.acquire(LIMITED));
      let next: Held | undefined;
      void theirs.acquire().then((granted) => (next = granted));
      const copy = { ...held };
      for (let step = 0; step < 10; step += 1) {
        await cluster.advance('4s');
        copy.extend('5s');
      }
      await cluster.advance(4_999);
      expect([held.valid, held.validFor, next]).toEqual([true, 1, undefined]);
      await cluster.advance(100);
      expect(held.signal.reason).toMatchObject({ code: 'EXPIRED' });
      expect(next?.valid).toBe(true);
      expect(errorOf(held)).toBe(held.signal.reason);
    },
  );

  it('can shorten the limit', async () => {
    await using cluster = new TestCluster();
    const lock = (await start(cluster))('own').lock('x');
    const held = await cluster.settled(lock.acquire({ atMost: '1h' }));
    held.extend('1s');
    await cluster.advance('1s');
    expect(held.signal.reason).toMatchObject({ code: 'EXPIRED' });
  });

  it('fails without atMost, for an invalid duration, and after the release', async () => {
    await using cluster = new TestCluster();
    const locks = (await start(cluster))('own');
    const unlimited = await cluster.settled(locks.lock('x').acquire());
    expect(errorOf(unlimited)).toMatchObject({
      code: 'INVALID_ARGUMENT',
      message: expect.stringMatching(/set the option atMost/) as string,
    });
    const held = await cluster.settled(locks.lock('y').acquire(LIMITED));
    for (const duration of [0, -1, Infinity, 'soon'])
      expect(errorOf(held, duration)).toMatchObject({ code: 'INVALID_ARGUMENT' });
    expect(held.validFor).toBe(5_000);
    await cluster.settled(held.release());
    expect(errorOf(held)).toMatchObject({ code: 'LOST' });
    await cluster.advance('1m');
    expect(unlimited.valid).toBe(true);
  });

  it.each([
    { outer: '5s', inner: undefined, by: '1s', limit: 5_000 },
    { outer: '5s', inner: '1s', by: '8s', limit: 8_000 },
    { outer: undefined, inner: '1s', by: '1s', limit: Infinity },
  ])(
    'by $by in a reentrant call never shortens the outer limit $outer',
    { tags: 'long' },
    async ({ outer, inner, by, limit }) => {
      await using cluster = new TestCluster();
      const lock = (await start(cluster))('own').lock('x');
      const seen = Promise.withResolvers<Held>();
      const work = async (held: Held) => {
        const options = { reentrant: true, atMost: inner ?? Infinity };
        await lock.run((nested) => nested.extend(by), options);
        seen.resolve(held);
        await new Promise((resolve) => held.signal.addEventListener('abort', resolve));
      };
      lock.run(work, { atMost: outer ?? Infinity }).catch(seen.reject);
      const held = await cluster.settled(seen.promise);
      await cluster.advance(Math.min(limit, 60_000) - 1);
      expect(held.valid).toBe(true);
      await cluster.advance(1);
      expect(held.valid).toBe(limit === Infinity);
    },
  );

  it('applies to the read lock after a downgrade', async () => {
    await using cluster = new TestCluster();
    const both = (await start(cluster))('own').readWriteLock('x');
    const writing = await cluster.settled(both.write.acquire(LIMITED));
    const reading = await cluster.settled(both.downgrade(writing));
    expect(errorOf(writing)).toMatchObject({ code: 'LOST' });
    reading.extend('8s');
    expect(reading.validFor).toBe(8_000);
  });
});

describe('extend()', () => {
  it('moves the limit of all locks of lockAll', async () => {
    await using cluster = new TestCluster();
    const all = cluster.process('own').leasehold.lockAll(['x', 'y']);
    const held = await cluster.settled(all.acquire(LIMITED));
    held.extend('20s');
    await cluster.advance('19s');
    expect([held.valid, cluster.holders('x'), cluster.holders('y')]).toEqual([
      true,
      ['own'],
      ['own'],
    ]);
    await cluster.advance('1s');
    expect([cluster.holders('x'), cluster.holders('y')]).toEqual([[], []]);
    expect(errorOf(held)).toMatchObject({ code: 'EXPIRED' });
  });

  it('does not revive a hold whose expiry timer is late', async () => {
    const { time, a, held } = await locked({ atMost: 1_000 });
    let error: unknown;
    a.host.schedule(900, () => {
      a.host.stall(500);
      error = errorOf(held);
    });
    await time.advance(2_000);
    expect(error).toMatchObject({ code: 'EXPIRED' });
  });

  it('lets run() reject with EXPIRED if the work hangs later', async () => {
    await using cluster = new TestCluster();
    const lock = cluster.process('own').leasehold.lock('x');
    const hanging = lock.run((held) => {
      const { signal } = held;
      held.extend('1m');
      return new Promise((resolve) => signal.addEventListener('abort', resolve));
    }, LIMITED);
    expect(await cluster.settled(rejection(hanging))).toMatchObject({ code: 'EXPIRED' });
  });

  it('publishes the limit with one write a second, however often it is called', async () => {
    const { world, time, a, b, held } = await locked({ ...LIMITED, metadata: { job: 7 } });
    const published = async () => (await time.settled(b.lock('x').status())).holders[0]?.metadata;
    let limit = 0;
    for (let step = 0; step < 200; step += 1) {
      held.extend('5s');
      limit = a.host.wall() + 5_000;
      await time.advance(50);
    }
    expect(Date.parse(String((await published())?.until))).toBeGreaterThan(limit - 1_500);
    await time.advance(2_500);
    expect(await published()).toEqual({ job: 7, until: new Date(limit).toISOString() });
    const writes = world.requestsOn('x').filter((one) => one === 'a replace');
    expect(writes.length).toBeLessThanOrEqual(11);
  });
});
