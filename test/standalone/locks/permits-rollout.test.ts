import { describe, expect, it } from 'vitest';
import type { Semaphore } from '../../../src/primitives/hold/semaphore.ts';
import type { VirtualProcess } from '../sim/world/process.ts';
import { failure } from '../support/diagnostics.ts';
import { failures } from '../operator/operator-world.ts';
import { PodLockWorld } from '../pod-locks/pod-lock-world.ts';
import { must, rejection } from '../support/world/helpers.ts';
import { SERVICE, served } from '../support/world/lock-servers.ts';
import { World } from '../support/world/world.ts';

const DISAGREE = { code: 'PERMITS_DISAGREE' };

function gpus(process: VirtualProcess, permits: number): Semaphore {
  return process.locks.semaphore('gpus', permits);
}

// These tests follow "Change the number" in docs/guides/locks.md.
describe.each([
  [4, 6],
  [6, 4],
])('a rollout from %i to %i permits', (from, to) => {
  it('fails no call, and keeps exactly the new number of permits in use', async () => {
    const { world, time, a, b } = new World();
    await time.settled(gpus(a, from).resize(to));
    const running: (() => void)[] = [];
    const work = (): Promise<void> => new Promise((finish) => running.push(finish));
    const calls: Promise<void>[] = [];
    for (let call = 0; call < 20; call += 1) {
      calls.push((call % 2 === 0 ? gpus(a, from) : gpus(b, to)).run(work));
      await time.advance(500);
    }
    for (let left = calls.length; left > 0; left -= 1) {
      expect(running).toHaveLength(Math.min(to, left));
      running.shift()?.();
      await time.advance(500);
    }
    await time.settled(Promise.all(calls));
    await time.settled(gpus(b, from).resize(from));
    expect(world.store.peek('gpus')).toBeUndefined();
  });

  it('lets tryAcquire take the free permits, and no more', async () => {
    const { time, a, b } = new World();
    await time.settled(gpus(a, from).acquire());
    await time.settled(gpus(a, from).resize(to));
    expect(await time.settled(gpus(b, to).tryAcquire({ permits: to - 1 }))).toBeDefined();
    for (const semaphore of [gpus(a, from), gpus(b, to)]) {
      expect(await time.settled(semaphore.tryAcquire())).toBeUndefined();
      expect((await time.settled(semaphore.status())).permits).toEqual({ held: to, limit: to });
    }
  });

  it('fails without a resize, and succeeds after the resize that the error names', async () => {
    const { time, a, b } = new World();
    await time.settled(gpus(a, from).acquire());
    expect(await time.settled(rejection(gpus(b, to).acquire()))).toEqual(
      failure('PERMITS_DISAGREE', /leasehold resize with --permits NEW --stated OLD/),
    );
    await time.settled(gpus(a, from).resize(to));
    expect((await time.settled(gpus(b, to).acquire())).valid).toBe(true);
  });

  it('still reports a third number, and a plain lock of the same name', async () => {
    const { time, a, b } = new World();
    await time.settled(gpus(a, from).resize(to));
    await time.settled(gpus(a, from).acquire());
    expect(await time.settled(rejection(gpus(b, 5).acquire()))).toEqual(
      failure('PERMITS_DISAGREE', /of 5 permits here, but .* of \d permits \(resized to \d\)/),
    );
    expect(await time.settled(rejection(b.lock('gpus').acquire()))).toMatchObject(DISAGREE);
  });

  it('grants nothing beside the other number if the resize is removed too early', async () => {
    const { world, time, a, b, c } = new World();
    await time.settled(gpus(a, from).resize(to));
    const old = await time.settled(gpus(a, from).acquire());
    const next = await time.settled(gpus(b, to).acquire({ permits: to - 1 }));
    const waiting = gpus(c, to).acquire();
    await time.advance(1_000);
    await time.settled(gpus(a, from).resize(from));
    await time.settled(next.release());
    expect(await time.settled(rejection(gpus(b, to).acquire()))).toMatchObject(DISAGREE);
    expect(world.holders('gpus')).toHaveLength(1);
    await time.settled(old.release());
    await time.settled(waiting, 1_000);
  });

  it('fails on a lock server until the old replicas have stopped', async () => {
    const { time, a, b } = served();
    const old = a.server(SERVICE).semaphore('gpus', { permits: from });
    const next = b.server(SERVICE).semaphore('gpus', { permits: to });
    await time.settled(old.acquire());
    expect(await time.settled(rejection(next.acquire()))).toMatchObject(DISAGREE);
    await time.settled(a.close());
    expect((await time.settled(next.acquire({ permits: to }))).valid).toBe(true);
  });

  describe('with the operator', () => {
    async function afterResize() {
      const world = new PodLockWorld();
      const operator = await world.operate();
      const { leasehold } = world.process('app', '');
      const database = (permits: number): Semaphore => leasehold.semaphore('database', { permits });
      await world.time.settled(database(from).resize(to));
      return { world, time: world.time, operator, database };
    }

    it('keeps the resize while the semaphore is unused', { tags: 'long' }, async () => {
      const { time, database } = await afterResize();
      await time.advance(2 * 3_600_000);
      await time.settled(database(from).acquire());
      expect(await time.settled(database(to).tryAcquire())).toBeDefined();
    });

    it.each([
      [from, to],
      [to, from],
    ])('shares the limit between a process with %i and Pods with %i', async (own, ofPods) => {
      const { world, time, operator, database } = await afterResize();
      await time.settled(database(own).acquire({ permits: to - 2 }));
      await world.gated('a', { permits: String(ofPods) });
      const last = must(await time.settled(database(own).tryAcquire()));
      await world.gated('b', { permits: String(ofPods) });
      expect(world.ungated()).toEqual(['a']);
      await time.settled(last.release());
      await world.idle();
      expect(world.ungated()).toEqual(['a', 'b']);
      expect(failures(operator.reports)).toEqual([]);
    });

    it('fails no call beside a new Pod after the resize is removed', async () => {
      const { world, time, database } = await afterResize();
      await world.gated('old', { permits: String(from) });
      await world.gated('new', { permits: String(to) });
      await time.settled(database(to).acquire());
      await world.remove('old');
      await time.advance(60_000);
      await time.settled(database(from).resize(from));
      expect(await time.settled(database(to).tryAcquire({ permits: to - 2 }))).toBeDefined();
    });
  });
});
