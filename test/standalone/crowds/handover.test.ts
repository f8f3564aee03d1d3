import { describe, expect, it, vi } from 'vitest';
import type { HoldSpec } from '../../../src/primitives/lock/context.ts';
import { PERMITS_ANNOTATION, ROLE_LABEL } from '../../../src/protocol/lease.ts';
import { HOLDER_PREFIX, QUEUE_PREFIX } from '../../../src/protocol/record.ts';
import { FAULTS, guardDenial, must, on } from '../support/world/helpers.ts';
import { locked } from '../support/world/locked.ts';

/** Process `b` was granted lock `x` from the queue, and `c` waits for it. */
async function busyLock(spec?: HoldSpec) {
  const { world, time, b, c, held: first } = await locked();
  const granted = b.acquire('x', {}, spec);
  await time.advance(100);
  const next = c.acquire('x');
  await time.advance(100);
  await time.settled(first.release());
  const held = await time.settled(granted);
  await time.advance(100);

  const request = vi.spyOn(b.requests, 'request');
  /** The methods of the writes that the holder has sent to the lock since. */
  const writes = (): string[] =>
    request.mock.calls.flatMap(([{ method, path }]) =>
      method !== 'GET' && path.endsWith('/x') ? [method] : [],
    );
  /** Releases the lock, and calls `meanwhile` after the holder has decided, but before its write is applied. */
  const releaseDuring = async (meanwhile: () => unknown): Promise<void> => {
    world.injectOnce(on('b', 'patch', 'x'), { kind: 'slow', there: 500, back: 1 });
    const released = held.release();
    await time.advance(1);
    meanwhile();
    await time.settled(released);
  };
  return { world, time, held, next, writes, releaseDuring };
}

describe('the release of a busy lock', () => {
  it('needs one write although a process joins the queue meanwhile', async () => {
    const { world, time, held, next, writes, releaseDuring } = await busyLock();
    await releaseDuring(() => world.d.acquire('x'));
    expect(writes()).toEqual(['PATCH']);
    expect((await time.settled(next)).fence).toBeGreaterThan(held.fence);
    expect(world.queue('x')).toHaveLength(1);
  });

  it.each(FAULTS)('grants the lock once after the fault %j', async (fault) => {
    const { world, time, held, next } = await busyLock();
    const last = world.d.acquire('x');
    await time.advance(100);
    world.injectOnce(on('b', 'patch', 'x'), fault);
    await time.settled(held.release());
    const second = await time.settled(next);
    await time.advance(5_000);
    expect(second.valid).toBe(true);
    await time.settled(second.release());
    expect((await time.settled(last)).fence).toBeGreaterThan(second.fence);
  });

  it('falls back to compare-and-swap if a policy denies the patch', async () => {
    const { world, time, held, next, writes } = await busyLock();
    world.injectEach(on('b', 'patch', 'x'), guardDenial('fence'));
    await time.settled(held.release());
    expect((await time.settled(next)).valid).toBe(true);
    expect(writes()).toEqual(['PATCH', 'PUT']);
  });

  it('uses compare-and-swap for a reader, which others may join as holders', async () => {
    const { time, held, writes } = await busyLock({ mode: 'shared' });
    await time.settled(held.release());
    expect(writes()).toEqual(['PUT']);
  });

  it('does not grant a lock that is paused meanwhile', async () => {
    const { world, releaseDuring } = await busyLock();
    const annotations = { [PERMITS_ANNOTATION]: 'limit=0 stated=1' };
    await releaseDuring(() => world.store.editByHand('x', { annotations }));
    expect(world.holders('x')).toEqual([]);
  });

  it('does not grant the lock to an entry that gets a newer format meanwhile', async () => {
    const { world, next, releaseDuring } = await busyLock();
    next.catch(() => undefined);
    const key = QUEUE_PREFIX + must(world.queue('x')[0]);
    const text = must(world.store.peek('x')?.metadata.annotations?.[key]);
    const annotations = { [key]: text.replace('v=1', 'v=2') };
    await releaseDuring(() => world.store.editByHand('x', { annotations }));
    expect(world.holders('x')).toEqual([]);
  });

  it('does not remove the successor if the holder is released by force meanwhile', async () => {
    const { world, time, next, releaseDuring } = await busyLock();
    void world.d.acquire('x');
    await time.advance(100);
    const annotations = { [HOLDER_PREFIX + must(world.holders('x')[0])]: null };
    await releaseDuring(() => world.store.editByHand('x', { annotations }));
    expect((await time.settled(next)).valid).toBe(true);
    expect(world.queue('x')).toHaveLength(1);
  });

  it.each([
    ['another role', { labels: { [ROLE_LABEL]: 'state' } }, undefined],
    ['a strategy', {}, { strategy: 'OldestEmulationVersion' }],
  ])('does not write a Lease that gets %s meanwhile', async (_, metadata, spec) => {
    const { world, next, releaseDuring } = await busyLock();
    next.catch(() => undefined);
    // A running waiter would leave the queue, which alone makes the patch fail.
    world.c.host.pause();
    const holders = world.holders('x');
    await releaseDuring(() => world.store.editByHand('x', metadata, spec));
    expect(world.holders('x')).toEqual(holders);
  });

  it('decides again if the Lease is replaced by a copy meanwhile', async () => {
    const { world, writes, releaseDuring } = await busyLock();
    await releaseDuring(() => {
      const copy = must(world.store.peek('x'));
      world.store.removeByHand('x');
      world.store.create(copy, { manager: 'kubectl' });
    });
    expect(writes()).toEqual(['PATCH', 'PUT']);
  });
});
