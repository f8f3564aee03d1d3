import { describe, expect, it } from 'vitest';
import type { SentRequest } from '../sim/world/network.ts';
import { FORBIDDEN, guardDenial, on, rejection } from '../support/world/helpers.ts';
import { contended } from '../support/world/locked.ts';
import { World } from '../support/world/world.ts';

describe('when the guard policy denies changes to the lock entries of other processes', () => {
  it('a holder removes only its own entry, and the waiter gets the lock', async () => {
    const { world, time, held, waiting } = await contended(1_000);
    world.injectEach(on('a', 'replace', 'x'), guardDenial('settle'));
    await time.settled(held.release(), 10_000);
    // After two failed writes, the holder falls back to removing only its own entry. The first failed write is a
    // DELETE that conflicts. This PUT is the second.
    expect(world.requests.filter(on('a', 'replace', 'x'))).toHaveLength(1);
    const next = await time.settled(waiting, 5_000);
    expect(next.valid).toBe(true);
  });

  it('a reader queues instead of overtaking a queue entry that it cannot parse', async () => {
    const { world, time, store, a, b } = new World();
    const read = { mode: 'shared' } as const;
    await time.settled(a.locks.lock('x', read).acquire());
    store.editByHand('x', { annotations: { 'queue.leasehold.dev/unread-1': 'v=1' } });
    const busy = { kind: 'refuse', status: 429, reason: 'TooManyRequests' } as const;
    world.injectOnce(on('b', 'patch', 'x'), busy);
    await time.settled(b.locks.lock('x', read).acquire(), 5_000);
    expect(world.requests.filter(on('b', 'patch', 'x'))).toHaveLength(2);
    expect(world.holders('x')).toHaveLength(2);
  });
});

describe('when a release is forbidden', () => {
  it('a holder that cannot delete the Lease removes its entry, and the next acquire fails with FORBIDDEN', async () => {
    const { world, time, a } = new World();
    world.injectEach(on('a', 'remove', 'x'), FORBIDDEN);
    await time.settled(
      a.lock('x').run(() => undefined),
      5_000,
    );
    expect(world.holders('x')).toEqual([]);
    const next = rejection(a.lock('x').acquire());
    expect(await time.settled(next, 5_000)).toMatchObject({ code: 'FORBIDDEN' });
  });

  it('a holder without write access to the lock marks its entry as abandoned, so another process can acquire the lock', async () => {
    const { world, time, a, b } = new World();
    const isRefused = ({ process, verb, name }: SentRequest): boolean =>
      process === 'a' && name === 'x' && verb !== 'create';
    world.injectEach(isRefused, FORBIDDEN);
    await time.settled(
      a.lock('x').run(() => undefined),
      10_000,
    );
    await time.settled(b.acquire('x'), 5_000);
    expect(world.holders('x')).toHaveLength(1);
  });
});
