import { describe, expect, it } from 'vitest';
import type { Held } from '../../../src/primitives/hold/held.ts';
import type { Semaphore } from '../../../src/primitives/hold/semaphore.ts';
import type { VirtualProcess } from '../sim/world/process.ts';
import { failure } from '../support/diagnostics.ts';
import { failures } from '../operator/operator-world.ts';
import { PodLockWorld } from '../pod-locks/pod-lock-world.ts';
import { must, rejection } from '../support/world/helpers.ts';
import { SERVICE, served } from '../support/world/lock-servers.ts';
import { World } from '../support/world/world.ts';

// These tests follow "Change the number" in docs/guides/locks.md.

function gpus(process: VirtualProcess, permits: number): Semaphore {
  return process.locks.semaphore('gpus', permits);
}

function servedGpus(process: VirtualProcess, permits: number): Semaphore {
  return process.server(SERVICE).semaphore('gpus', { permits });
}

describe.each([
  ['Leases', () => new World(), gpus],
  ['a lock server', () => served(), servedGpus],
])('different limits on %s', (_, create, semaphore) => {
  it.each([
    [4, 6],
    [6, 4],
  ])('fail no call in a rollout from %i to %i, and exceed no limit', async (from, to) => {
    const { time, a, b } = create();
    const limits: number[] = [];
    const peaks: number[] = [];
    const calls: Promise<void>[] = [];
    const call = async (process: VirtualProcess, limit: number): Promise<void> => {
      await semaphore(process, limit).run(async () => {
        limits.push(limit);
        expect(limits.length).toBeLessThanOrEqual(Math.min(...limits));
        peaks.push(limits.length);
        await new Promise<void>((resolve) => process.host.schedule(2_000, resolve));
        limits.splice(limits.indexOf(limit), 1);
      });
    };
    for (let step = 0; step < 30; step += 1) {
      if (step < 15) calls.push(call(a, from), call(a, from));
      if (step >= 5) calls.push(call(b, to), call(b, to));
      await time.advance(500);
    }
    await time.settled(Promise.all(calls));
    expect(Math.max(...peaks.slice(0, 10))).toBe(from);
    expect(Math.max(...peaks.slice(-10))).toBe(to);
  });

  it('let a try take a permit only within its own limit and those of the holders', async () => {
    const { time, a, b } = create();
    const tries = (permits: number): Promise<Held | undefined> =>
      time.settled(semaphore(b, permits).tryAcquire());
    await time.settled(semaphore(a, 6).acquire({ permits: 2 }));
    expect(await tries(2)).toBeUndefined();
    const strict = must(await tries(3));
    expect(await tries(6)).toBeUndefined();
    expect((await time.settled(semaphore(a, 6).status())).permits).toEqual({ held: 3, limit: 3 });
    await time.settled(strict.release());
    expect(await tries(6)).toBeDefined();
    expect(await tries(6)).toBeDefined();
  });

  it('do not let busy callers starve a waiter with a lower limit', async () => {
    const { time, a, b } = create();
    let isOver = false;
    const busy = Array.from({ length: 12 }, async () => {
      while (!isOver)
        await semaphore(a, 6).run(() => new Promise<void>((end) => a.host.schedule(50, end)));
    });
    await time.advance(2_000);
    const held = await time.settled(semaphore(b, 1).acquire(), 1_000);
    isOver = true;
    await time.settled(held.release());
    await time.settled(Promise.all(busy));
  });

  it.each(['holder', 'waiter'])(
    'are named in the timeout and the long-wait of a call, with the %s that has the lowest',
    async (role) => {
      const { time, a, b, c } = create();
      await time.settled(semaphore(a, 6).acquire());
      if (role === 'waiter') await time.settled(semaphore(a, 6).acquire());
      void semaphore(b, 2)
        .acquire()
        .catch(() => undefined);
      await time.advance(1_000);
      const named = /\bb-[0-9a-f]{8}(, the first waiter,)? limit(s|ed) it to 2 permits/;
      const waiting = semaphore(c, 6).acquire({ timeout: '1m' });
      expect(await time.settled(rejection(waiting))).toEqual(failure('TIMEOUT', named));
      expect(c.events.find(({ type }) => type === 'long-wait')).toMatchObject({
        why: expect.stringMatching(named) as string,
      });
    },
  );
});

it("a timeout names the caller's own limit if the holders allow more", async () => {
  const { time, a, b } = new World();
  await time.settled(gpus(a, 6).acquire({ permits: 3 }));
  expect(await time.settled(rejection(gpus(b, 2).acquire({ timeout: '1s' })))).toEqual(
    failure('TIMEOUT', /this call limits it to 2 permits, with 3 in use/),
  );
});

describe('a command', () => {
  const command = (process: VirtualProcess, permits: number): Semaphore =>
    process.locks.semaphore('gpus', permits, { mustKeepLimit: true });

  it.each(['acquire', 'tryAcquire'] as const)(
    "fails in %s if its number is below a live holder's, although it would fit",
    async (method) => {
      const { world, time, a, b, c } = new World();
      await time.settled(gpus(a, 20).acquire());
      await time.settled(gpus(b, 50).acquire());
      expect(await time.settled(rejection(command(c, 4)[method]()))).toEqual(
        failure('PERMITS_DISAGREE', /of 4 permits here, but to a semaphore of 50 permits/),
      );
      expect([world.holders('gpus').length, world.queue('gpus')]).toEqual([2, []]);
    },
  );

  it.each([
    { holder: 4, own: 6, resize: undefined, fails: false },
    { holder: 6, own: 4, resize: [6, 4], fails: false },
    { holder: 6, own: 4, resize: [4, 6], fails: false },
    { holder: 4, own: 6, resize: [6, 2], fails: false },
    { holder: 4, own: 5, resize: [4, 6], fails: true },
    { holder: 6, own: 4, resize: [6, 0], fails: true },
  ])('compares the numbers after a resize: %j', async ({ holder, own, resize, fails }) => {
    const { time, a, b } = new World();
    await time.settled(gpus(a, holder).acquire());
    if (resize) await time.settled(gpus(a, must(resize[0])).resize(must(resize[1])));
    const acquiring = time.settled(command(b, own).acquire());
    if (fails) await expect(acquiring).rejects.toMatchObject({ code: 'PERMITS_DISAGREE' });
    else expect((await acquiring).valid).toBe(true);
  });

  it('ignores the higher number of a dead holder', async () => {
    const { time, a, b } = new World();
    await time.settled(gpus(a, 6).acquire({ permits: 6 }));
    a.crash();
    await time.advance(20_000);
    expect((await time.settled(command(b, 4).acquire())).valid).toBe(true);
  });
});

it('a stored Pod entry with a lowered number keeps both of its limits', async () => {
  const world = new PodLockWorld();
  await world.operate();
  await world.gated('lax', { permits: '3' });
  const { store } = world.handler;
  const stored = must(store.get('leases', 'default/database'));
  const lowered = JSON.stringify(stored).replace(' of=3', ' permits=3 of=2');
  store.put('leases', JSON.parse(lowered) as typeof stored);
  const { leasehold } = world.process('app', '');
  const database = (permits: number): Semaphore => leasehold.semaphore('database', { permits });
  const tries = (permits: number) => world.time.settled(database(9).tryAcquire({ permits }));
  expect(await tries(2)).toBeUndefined();
  await world.time.settled(database(2).resize(8));
  expect(await tries(3)).toBeUndefined();
  expect(await tries(2)).toBeDefined();
});

describe.each([
  [4, 6],
  [6, 4],
])('a rollout from %i to %i permits after a resize', (from, to) => {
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

  describe('with the operator', () => {
    async function afterResize() {
      const world = new PodLockWorld();
      const operator = await world.operate();
      const { leasehold } = world.process('app', '');
      const database = (permits: number): Semaphore => leasehold.semaphore('database', { permits });
      await world.time.settled(database(from).resize(to));
      return { world, time: world.time, operator, database };
    }

    it('is not needed for Pods and a process to share the lower limit', async () => {
      const world = new PodLockWorld();
      await world.operate();
      const database = world.process('app', '').leasehold.semaphore('database', { permits: from });
      await world.time.settled(database.acquire({ permits: 2 }));
      for (const name of ['a', 'b', 'c']) await world.gated(name, { permits: String(to) });
      expect(world.ungated()).toEqual(['a', 'b']);
    });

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
