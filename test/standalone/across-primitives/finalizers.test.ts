import { describe, expect, it } from 'vitest';
import type { Held } from '../../../src/index.ts';
import { TTL } from '../support/world/helpers.ts';
import { World } from '../support/world/world.ts';

/** Process `a` holds the lock `x`, to whose Lease another controller has added a finalizer. */
async function withFinalizer() {
  const scene = new World();
  const held = await scene.time.settled(scene.a.acquire('x'));
  scene.store.editByHand('x', { finalizers: ['example.com/backup'] });
  expect(scene.store.peek('x')?.metadata.finalizers).toHaveLength(1);
  return Object.assign(scene, { held });
}

describe.each(['acquire', 'tryAcquire'] as const)('%s of a lock with a finalizer', (method) => {
  it('succeeds after a release, with a higher fencing token', async () => {
    const { time, store, b, held } = await withFinalizer();
    await time.settled(held.release());
    expect(store.peek('x')?.spec?.holderIdentity).toBe('');
    const next = await time.settled<Held | undefined>(b[method]('x'));
    expect(next?.fence).toBeGreaterThan(held.fence);
  });

  it('succeeds after its holder has died', async () => {
    const { time, a, b } = await withFinalizer();
    a.crash();
    await time.advance(3 * TTL);
    expect((await time.settled<Held | undefined>(b[method]('x')))?.valid).toBe(true);
  });
});

it('tryAcquire of a lock with a finalizer fails while it is held', async () => {
  const { time, b, held } = await withFinalizer();
  expect(await time.settled(b.tryAcquire('x'))).toBeUndefined();
  expect(held.valid).toBe(true);
});
