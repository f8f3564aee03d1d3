import { expect, it } from 'vitest';
import { MAX_WAITERS } from '../../../src/primitives/lock/join/full-queue.ts';
import { HOLDER_PREFIX, parseRecord, QUEUE_PREFIX } from '../../../src/protocol/record.ts';
import { movedMarks } from '../support/world/crowded.ts';
import { FAILS, FORBIDDEN, must, on } from '../support/world/helpers.ts';
import { locked } from '../support/world/locked.ts';

const MAX_RETRY_MS = 22_600;
const PRINCIPAL_LIMIT = {
  ...FORBIDDEN,
  message:
    'denied request: leasehold-guard/full: one Pod or user may have at most 8 waiters in the queue of a lock',
};

/** Process `a` holds lock `x`. The entries that fill the queue need no processes, which keeps the tests fast. */
async function fillable() {
  const world = await locked();
  const record = () => parseRecord(must(world.store.peek('x')));
  const holder = must(record().holders[0]);
  const text = must(record().lease.metadata.annotations?.[HOLDER_PREFIX + holder.id]);
  return Object.assign(world, {
    /**
     * Replaces the other waiters. Clients never remove an entry of a newer version. The simulated processes have no
     * principal, so `more` can give the waiters the same one by an empty field.
     */
    fill: (count: number, seen: number, more = '') => {
      const entries = Array.from({ length: MAX_WAITERS }, (_, index) => {
        const entry = `${text.replace('v=1', 'v=2')} seen=${seen}${more}`;
        return [`${QUEUE_PREFIX}0-${index}`, index < count ? entry : null] as const;
      });
      world.store.editByHand('x', { annotations: Object.fromEntries(entries) });
    },
    positionOfB: () => record().queue.findIndex(({ session }) => session.startsWith('b-')),
  });
}

it('a process enters a full queue ahead of those that came later', async () => {
  const { world, time, b, held, fill, positionOfB } = await fillable();
  fill(MAX_WAITERS, 1);
  const waiting = b.acquire('x');
  expect((await world.sentWithin(30_000)).filter(on('b', 'patch', 'x'))).toEqual([]);
  fill(MAX_WAITERS, world.store.revision + 1);
  await time.advance(MAX_RETRY_MS);
  expect(positionOfB()).toBe(0);
  await time.settled(held.release());
  await time.settled(waiting, 1_000);
});

it('a process whose late join conflicts still enters a full queue by its first `seen`', async () => {
  const { world, time, b, fill, positionOfB } = await fillable();
  const fillUp = (): void => {
    fill(MAX_WAITERS, world.store.revision + 1);
    world.store.editByHand('x', { annotations: movedMarks('other') });
  };
  world.injectOnce(on('b', 'patch', 'x'), { kind: 'slow', there: 50, back: 50 }, fillUp);
  void b.acquire('x');
  await time.advance(1_000);
  const joins = world.requests.filter(on('b', 'patch', 'x'));
  expect(joins.map(({ result }) => result?.kind)).toEqual(['refused', 'done']);
  expect(positionOfB()).toBe(0);
});

it('a waiter that earlier ones push out of the queue leaves, and keeps its place', async () => {
  const { world, time, b, fill, positionOfB } = await fillable();
  void b.acquire('x');
  await time.advance(100);
  const later = world.store.revision;
  fill(MAX_WAITERS, 1);
  await time.advance(1_000);
  expect(positionOfB()).toBe(-1);
  fill(MAX_WAITERS, later);
  await time.advance(MAX_RETRY_MS);
  expect(positionOfB()).toBe(0);
});

it('a late patch that leaves a full queue does not remove the waiter once it holds the lock', async () => {
  const { world, time, b, held, fill } = await fillable();
  const waiting = b.acquire('x');
  await time.advance(100);
  world.injectOnce(on('b', 'patch', 'x'), { kind: 'late', after: 20, lands: 5_000 });
  fill(MAX_WAITERS, 1);
  await time.advance(1_000);
  fill(0, 1);
  await time.settled(held.release());
  const next = await time.settled(waiting, 1_000);
  await time.advance(5_000);
  expect(next.valid).toBe(true);
});

it('a waiter that fails to leave a full queue does not retry at once', async () => {
  const { world, time, b, fill } = await fillable();
  void b.acquire('x');
  await time.advance(100);
  world.injectEach(on('b', 'patch', 'x'), FAILS);
  fill(MAX_WAITERS, 1);
  expect((await world.sentWithin(7_000)).filter(on('b', 'patch', 'x'))).toHaveLength(1);
});

it('a process at the limit of its principal retries at the rate of a full queue while the lock does not change', async () => {
  const { world, b } = await locked();
  world.injectEach(on('b', 'patch', 'x'), PRINCIPAL_LIMIT);
  void b.acquire('x');
  expect((await world.sentWithin(7_000)).filter(on('b', 'patch', 'x'))).toHaveLength(1);
  expect(b.eventsOf('queue-full')).toMatchObject([{ limit: 'principal' }]);
  const retries = (await world.sentWithin(MAX_RETRY_MS)).filter(on('b', 'patch', 'x'));
  expect([1, 2, 3]).toContain(retries.length);
});

it('a process at the limit of its principal joins as soon as no other waiter of that principal is left', async () => {
  const { world, time, b, fill, positionOfB } = await fillable();
  fill(8, 1, ' principal=');
  world.injectOnce(on('b', 'patch', 'x'), PRINCIPAL_LIMIT);
  void b.acquire('x');
  await time.advance(1_000);
  fill(1, 1, ' principal=');
  await time.advance(1_000);
  expect(positionOfB()).toBe(-1);
  fill(1, 1, ' principal=user:other');
  await time.advance(1_000);
  expect(positionOfB()).toBe(1);
});

it('a process at the limit of its principal takes the next free slot after its delay, and sends no write before', async () => {
  const { world, time, b, fill, positionOfB } = await fillable();
  fill(8, 1, ' principal=');
  world.injectOnce(on('b', 'patch', 'x'), PRINCIPAL_LIMIT);
  void b.acquire('x');
  expect((await world.sentWithin(2 * MAX_RETRY_MS)).filter(on('b', 'patch', 'x'))).toHaveLength(1);
  fill(7, 1, ' principal=');
  await time.advance(100);
  expect(positionOfB()).toBe(7);
});

it('a process keeps waiting if concurrent joins reach the size limit of the guard', async () => {
  const { world, time, b, fill, positionOfB } = await fillable();
  fill(1, 1);
  const message =
    'denied request: leasehold-guard/full: a lock may have at most 128 holders, waiters and release requests in total';
  world.injectOnce(on('b', 'patch', 'x'), { ...FORBIDDEN, message });
  void b.acquire('x');
  await time.advance(MAX_RETRY_MS);
  expect(positionOfB()).toBe(1);
});
