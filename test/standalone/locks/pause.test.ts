import { beforeEach, describe, expect, test } from 'vitest';
import type { CasContext } from '../../../src/kube/lease/compare-and-swap.ts';
import { leaseApi } from '../../../src/kube/lease/lease-api.ts';
import { findLockToPause, findSemaphore, resize } from '../../../src/primitives/lock/resize.ts';
import { recordIn } from '../../../src/protocol/record.ts';
import { PodLockWorld } from '../pod-locks/pod-lock-world.ts';
import { must } from '../support/world/helpers.ts';

let world: PodLockWorld;
let cas: CasContext;

beforeEach(async () => {
  world = new PodLockWorld();
  await world.operate();
  const { requests, host } = world.process('person', '');
  cas = { api: leaseApi(requests, 'default', 5_000), clock: host };
});

async function resizeTo(permits: number): Promise<void> {
  const find = permits === 0 ? findLockToPause : findSemaphore;
  const lock = must(await world.time.settled(find(cas, 'database')));
  await world.time.settled(resize(cas, lock, permits));
  await world.idle();
}

describe.each<Record<string, string>>([{}, { mode: 'read' }, { permits: '1' }, { permits: '3' }])(
  'a Pod with the options %j',
  (options) => {
    test.each(['idle', 'held'])(
      'waits until a lock that was paused while %s is resumed',
      async (state) => {
        if (state === 'held') {
          await world.gated('holder', options);
          await world.start('holder');
        }
        await resizeTo(0);
        await world.gated('next', options);
        if (state === 'held') await world.exit('holder');
        await world.time.advance(600_000);
        expect(world.ungated()).toEqual([]);
        expect(recordIn(world.lease('database'))?.holders).toEqual([]);

        await resizeTo(Number(options.permits ?? 1));
        await world.start('next');
        await world.exit('next');
        expect(world.lease('database')).toBeUndefined();
      },
    );
  },
);

test.each(['read', 'write'] as const)(
  'a process cannot %s while the lock is paused',
  async (mode) => {
    const { time } = world;
    const lock = world.process('app', '').leasehold.readWriteLock('database')[mode];
    await resizeTo(0);
    expect(await time.settled(lock.tryAcquire())).toBeUndefined();
    await expect(time.settled(lock.acquire({ timeout: '1m' }))).rejects.toThrow('leasehold resume');
    const waiting = lock.acquire();
    await time.advance(5_000);
    await resizeTo(1);
    await time.settled((await time.settled(waiting, 100)).release());
    expect(world.lease('database')).toBeUndefined();
  },
);

test.each([[[]], [[4]], [[4, 6]]])(
  'a pause stops processes with any number of permits, if the holders state %j',
  async (numbers) => {
    const { time } = world;
    const { leasehold } = world.process('app', '');
    const database = (permits: number) => leasehold.semaphore('database', { permits });
    for (const permits of numbers) await time.settled(database(permits).acquire());
    await resizeTo(0);
    for (const permits of [1, 4, 6, 9]) {
      expect(await time.settled(database(permits).tryAcquire())).toBeUndefined();
      expect((await time.settled(database(permits).status())).permits?.limit).toBe(0);
    }
    const waiting = database(9).acquire();
    await time.advance(5_000);
    await time.settled(database(6).resize(6));
    expect((await time.settled(waiting, 100)).valid).toBe(true);
  },
);

test('a paused plain lock cannot be given several permits', async () => {
  await world.holderAndNext();
  await resizeTo(0);
  await expect(resizeTo(2)).rejects.toThrow(/not a semaphore: a Pod .* leasehold resume/);
});
