import { describe, expect, it } from 'vitest';
import { writeReleaseRequests } from '../../../src/primitives/lock/release-request.ts';
import { TestCluster } from '../../../src/testing/index.ts';
import { BACKENDS } from '../support/world/backends.ts';
import { on, rejection } from '../support/world/helpers.ts';
import { contended, locked } from '../support/world/locked.ts';
import { peek, adminTools } from '../support/world/tools.ts';
import { World } from '../support/world/world.ts';

const REQUEST = 'release.leasehold.dev/';

/** Returns the reason of each release request that is stored in the Lease of lock `x`. */
function requests(world: World): string[] {
  const { annotations = {} } = peek(world, 'x').metadata;
  return Object.entries(annotations).flatMap(([key, text]) =>
    key.startsWith(REQUEST) ? [text] : [],
  );
}

describe('a request to release a lock', () => {
  it('notifies the holder only once even if repeated, and does not take the lock away', async () => {
    const { world, time, b, c, held } = await locked();
    let heard = 0;
    held.releaseRequested.addEventListener('abort', () => (heard += 1));
    await time.advance(1_500);
    const lock = b.lock('x');
    expect(await time.settled(lock.requestRelease({ reason: 'a deployment waits' }))).toBe(1);
    expect(await time.settled(c.lock('x').requestRelease())).toBe(1);
    await time.advance(100);
    expect(heard).toBe(1);
    expect(held.releaseRequested.reason).toMatchObject({
      code: 'ABORTED',
      message: 'this process was asked to release lock x: a deployment waits',
    });
    expect(world.requestsOn('x').filter((one) => / replace$/.test(one))).toEqual(['b replace']);
    await time.advance(60_000);
    expect(held.valid).toBe(true);
    expect(held.signal.aborted).toBe(false);
    await time.settled(held.release());
    expect(world.store.peek('x')).toBeUndefined();
    expect(await time.settled(lock.requestRelease())).toBe(0);
  });

  it('applies only to the current holders, and is removed when those holders release the lock', async () => {
    const { world, time, b, held, waiting: next } = await contended(1_500);
    await time.settled(b.lock('x').requestRelease({ reason: 'mine' }));
    expect(requests(world)).toEqual(['mine']);
    await time.settled(held.release());
    const granted = await time.settled(next);
    expect(requests(world)).toEqual([]);
    await time.advance(5_000);
    expect(granted.releaseRequested.aborted).toBe(false);
    await time.settled(granted.release());
  });

  it("gives a waiter in another process priority over the waiters in the holder's own process", async () => {
    const { world, time, a, b, held } = await locked();
    const order: string[] = [];
    const take = async (process: typeof a, name: string): Promise<void> => {
      const turn = await process.acquire('x');
      order.push(name);
      await turn.release();
    };
    const turns = [take(a, 'a')];
    await time.advance(1_500);
    turns.push(take(b, 'b'));
    await time.runUntil(() => world.queue('x').length === 1, 1_000);
    await time.settled(b.lock('x').requestRelease());
    await time.advance(100);
    await time.settled(held.release());
    await time.settled(Promise.all(turns));
    expect(order).toEqual(['b', 'a']);
  });

  it('aborts the releaseRequested signal of every reader, even a signal that is first accessed later', async () => {
    const { time, a, b, c } = new World();
    const read = { mode: 'shared' } as const;
    const readers = [
      await time.settled(a.acquire('x', {}, read)),
      await time.settled(a.acquire('x', {}, read)),
      await time.settled(b.acquire('x', {}, read)),
    ];
    await time.advance(1_500);
    expect(await time.settled(c.lock('x').requestRelease())).toBe(2);
    await time.advance(100);
    expect(readers.map(({ releaseRequested }) => releaseRequested.aborted)).toEqual([
      true,
      true,
      true,
    ]);
    await time.settled(Promise.all(readers.map((held) => held.release())));
  });

  it('is not written if the targeted holder has already released the lock', async () => {
    const { world, time, a, b } = new World();
    const { casContext } = adminTools(world);
    const held = await time.settled(a.acquire('x'));
    const shown = peek(world, 'x').metadata.annotations ?? {};
    const attempt = Object.keys(shown)[0]?.split('/')[1] ?? '';
    await time.settled(held.release());
    const other = await time.settled(b.acquire('x'));
    expect(
      await time.settled(writeReleaseRequests(casContext, 'x', '', ({ id }) => id === attempt)),
    ).toEqual([]);
    expect(requests(world)).toEqual([]);
    await time.settled(other.release());
  });

  it('is rejected if its reason is too long', async () => {
    const { world, a } = new World();
    const asking = rejection(a.lock('x').requestRelease({ reason: 'x'.repeat(300) }));
    expect(await asking).toMatchObject({ code: 'INVALID_ARGUMENT' });
    expect(world.requestsOn('x')).toEqual([]);
  });
});

describe.each(BACKENDS)(
  'a caller that waits and asks for a release on %s',
  { tags: 'long' },
  (_, start) => {
    it.each(['own', 'other'])(
      'reaches a new holder in the %s process, and is not asked itself',
      async (where) => {
        await using cluster = new TestCluster();
        const locksOf = await start(cluster);
        const lock = locksOf('own').lock('x');
        const first = await cluster.settled(
          (where === 'own' ? lock : locksOf('other').lock('x')).acquire(),
        );
        first.releaseRequested.addEventListener('abort', () => void first.release());
        const waiting = lock.acquire();
        expect(await cluster.settled(lock.requestRelease())).toBe(1);
        await cluster.advance(where === 'own' ? 1 : 1_001);
        expect(first.releaseRequested.aborted).toBe(true);
        const second = await cluster.settled(waiting);
        await cluster.advance('6s');
        expect(second.releaseRequested.aborted).toBe(false);
      },
    );
  },
);

it('a request that is delayed until its own caller has the lock does not ask that caller', async () => {
  const { world, time, b, held, waiting } = await contended(1_500);
  world.injectEach(on('b', 'get'), { kind: 'slow', there: 500, back: 1 });
  const asking = b.lock('x').requestRelease();
  await time.settled(held.release());
  const next = await time.settled(waiting);
  expect(await time.settled(asking)).toBe(0);
  await time.advance(6_000);
  expect(next.releaseRequested.aborted).toBe(false);
});
