import { describe, expect, it } from 'vitest';
import { HOLDER_PREFIX } from '../../../src/protocol/record.ts';
import { FAILS, on, outcomeOf, sleep, TTL } from '../support/world/helpers.ts';
import { locked } from '../support/world/locked.ts';
import { World } from '../support/world/world.ts';

it.each(['free', 'held by another process'])(
  'a holder loses its lock if a read confirms that it is %s after an etcd restore',
  async (state) => {
    const { world, time, store, a, b } = new World();
    await time.settled(a.acquire('keeps-the-session'));
    const earlier = state === 'free' ? undefined : await time.settled(b.acquire('x'));
    const backup = store.revision;
    if (earlier) await time.settled(earlier.release());
    const held = await time.settled(a.acquire('x'));
    await time.advance(1_500);
    world.restore(backup);
    await time.advance(3_000);
    expect(held.valid).toBe(false);
    expect(String(held.signal.reason)).toContain('no longer listed as a holder');
  },
);

it('a waiter does not fail on an unreadable holder that no read has confirmed', async () => {
  const { world, time, store, b, held } = await locked();
  const waiting = outcomeOf(b.acquire('x'));
  await time.advance(100);
  const edit = (text: string | null): void =>
    void store.editByHand('x', { annotations: { [`${HOLDER_PREFIX}0a-1`]: text } });
  world.injectOnce(on('b', 'get', 'x'), FAILS, () => time.schedule(10, () => edit(null)));
  edit('garbage');
  await time.advance(1_000);
  await time.settled(held.release());
  expect(await time.settled(waiting)).toBe('done');
});

describe('the holder of a lock causes no error for a semaphore of its name', () => {
  it.each(['is deleted', 'stays'])(
    'if it releases during the check, and the Lease %s',
    async (fate) => {
      const { world, time, store, b, held } = await locked();
      if (fate === 'stays') store.editByHand('x', { finalizers: ['example.com/keep'] });
      world.injectOnce(
        (request) => on('b', 'get')(request) && request.name.startsWith('a-'),
        { kind: 'slow', there: 1, back: 100 },
        () => void held.release(),
      );
      const acquiring = b.acquire('x', {}, { mode: 'permit', of: 3 });
      expect(await time.settled(outcomeOf(acquiring))).toBe('done');
    },
  );
});

it.each([
  ['session', /^[ab]-/],
  ['lock', /^x$/],
])('a deadlock fails a waiter only once each %s of the cycle can be read', async (_, names) => {
  const { world, time, a, b } = new World();
  const heal = world.injectEach(
    ({ verb, name, process }) => verb === 'get' && names.test(name) && !name.startsWith(process),
    FAILS,
  );
  const outcomes: string[] = [];
  for (const [process, outer, inner] of [
    [a, 'x', 'y'],
    [b, 'y', 'x'],
  ] as const) {
    const running = process.lock(outer).run(async () => {
      await sleep(world, 500);
      await process.lock(inner).run(() => undefined, { detectDeadlock: true });
    });
    void outcomeOf(running).then((outcome) => outcomes.push(outcome));
  }
  await time.advance(3 * TTL);
  expect(outcomes).toEqual([]);
  heal();
  await time.runUntil(() => outcomes.length === 2, 20 * TTL);
  expect(outcomes.toSorted()).toEqual(['DEADLOCK', 'done']);
});
