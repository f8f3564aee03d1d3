import { describe, expect, it } from 'vitest';
import type { PatchOperation } from '../../../src/protocol/json-patch.ts';
import { parseRecord } from '../../../src/protocol/record.ts';
import { pause } from '../../../src/util/clock.ts';
import { afterDeathsMs, CROWD_MS, RECOVERY_MS } from '../sim/scenarios/bounds.ts';
import { testedMark } from '../sim/world/server-load.ts';
import { CrowdedWorld, isConditional, movedMarks, SPECS } from '../support/world/crowded.ts';
import { FAILS, guardDenial, must, on, outcomeOf } from '../support/world/helpers.ts';
import { locked } from '../support/world/locked.ts';

describe('a crowd', () => {
  it.each(['lock', 'readers', 'semaphore'] as const)(
    'gets through %s with few tries in etcd',
    { tags: 'long' },
    async (kind) => {
      const world = new CrowdedWorld();
      await world.time.settled(
        Promise.all(world.spawn(60).map((one) => world.turn(one, SPECS[kind]))),
      );
      expect(world.tries / 60).toBeLessThan(8);
    },
  );

  it('backs off by compare-and-swap if a policy denies the marks', { tags: 'long' }, async () => {
    const world = new CrowdedWorld();
    world.injectEach((request) => testedMark(request) !== undefined, guardDenial('annotations'));
    await world.time.settled(Promise.all(world.spawn(60).map((one) => world.turn(one))));
    expect(world.tries / 60).toBeLessThan(15);
  });

  it('of 30 distant readers is served within 35 round trips', { tags: 'long' }, async () => {
    const world = new CrowdedWorld({ roundTripMs: 100 });
    const turns = world.spawn(30).map((one) => world.turn(one, SPECS.readers, 100));
    expect((await world.timed(Promise.all(turns))).took).toBeLessThan(3_500);
  });

  it('is detected although its calls are spread over 300 ms', async () => {
    const world = new CrowdedWorld();
    const turns = world.spawn(50).map(async (one) => {
      await pause(one.host, 300 * world.random());
      await world.turn(one);
    });
    await world.time.settled(Promise.all(turns));
    expect(world.tries / 50).toBeLessThan(12);
  });

  it('of unconditional joins costs a quadratic number of tries', async () => {
    const world = new CrowdedWorld();
    const spec = { ...SPECS.lock, contenders: 'few' } as const;
    await world.time.settled(Promise.all(world.spawn(30).map((one) => world.turn(one, spec))));
    expect(world.tries).toBeGreaterThan(30 ** 2 / 3);
    expect(world.requests.filter(isConditional)).toEqual([]);
  });

  it('gets through a lock that other processes keep busy', async () => {
    const world = new CrowdedWorld();
    await world.keepBusy(4);
    await world.time.settled(Promise.all(world.spawn(40).map((one) => world.turn(one))), CROWD_MS);
    expect(world.requests.filter(isConditional).length).toBeLessThan(5 * 40);
  });

  it(
    'behind a long hold ends up in the queue with its first `seen`, and stops polling',
    { tags: 'long' },
    async () => {
      const { world, time, outsider } = await backingOff();
      await time.advance(CROWD_MS);
      const { queue } = parseRecord(must(world.store.peek('x')));
      expect(queue).toHaveLength(40);
      for (const { id, seen } of queue) {
        const first = world.requests
          .filter(isConditional)
          .map(({ body }) => JSON.stringify(body))
          .find((text) => text.includes(`~1${id}`));
        expect(first).toContain(` seen=${String(seen)} `);
      }
      expect(
        (await world.sentWithin(10_000)).filter(on(outsider.name, 'get', 'x')).length,
      ).toBeLessThan(2);
    },
  );
});

/** A crowd waits behind process `a`. The outsider has not joined yet, and has stopped its watch. */
async function backingOff() {
  const world = new CrowdedWorld();
  const { time } = world;
  const held = await time.settled(world.a.acquire('x'));
  const calls = world.spawn(40).map((process) => {
    const stopping = new AbortController();
    const waiting = process.acquire('x', { signal: stopping.signal });
    waiting.catch(() => undefined);
    return { process, stopping, waiting };
  });
  await world.untilQueued(20);
  const call = must(calls.findLast(({ process }) => process.requests.watches.size === 0));
  const others = calls.filter((other) => other !== call);
  return { world, time, held, others, outsider: call.process, ...call };
}

describe('a waiter that backs off', () => {
  it('gives up at once, without a write', { tags: 'long' }, async () => {
    const { world, time, outsider, stopping, waiting } = await backingOff();
    const since = world.requests.length;
    stopping.abort();
    await expect(time.settled(waiting, 1)).rejects.toMatchObject({ code: 'ABORTED' });
    await time.advance(3_000);
    expect(world.requestsOn('x')).toContain(`${outsider.name} patch`);
    expect(world.requestsOn('x', since)).not.toContain(`${outsider.name} patch`);
  });

  it('does not delay close()', async () => {
    const { time, outsider, waiting } = await backingOff();
    await time.settled(outsider.close(), 100);
    await expect(waiting).rejects.toMatchObject({ code: 'CLOSED' });
    expect(outsider.host.timers).toBe(0);
  });

  it('does not delay a try of its process', async () => {
    const { time, outsider } = await backingOff();
    expect(await time.settled(outsider.tryAcquire('x'), 1)).toBeUndefined();
  });

  it('gets the lock in time when all others have left', { tags: 'long' }, async () => {
    const { time, held, others, waiting } = await backingOff();
    for (const { stopping } of others) stopping.abort();
    await time.settled(held.release());
    expect((await time.settled(waiting, RECOVERY_MS)).valid).toBe(true);
  });

  it('sends no unconditional patch while its mark keeps moving', async () => {
    const { world, time, outsider } = await backingOff();
    world.inject((request) => {
      if (!on(outsider.name, 'patch', 'x')(request)) return undefined;
      world.store.editByHand('x', { annotations: movedMarks(String(time.now)) });
      return { kind: 'slow', there: 5, back: 5 };
    });
    const patches = (await world.sentWithin(9_000)).filter(on(outsider.name, 'patch', 'x'));
    expect(new Set(patches.map(isConditional))).toEqual(new Set([true]));
  });

  it('gets the lock after one TTL when all others have died', async () => {
    const { world, time, others, waiting } = await backingOff();
    for (const process of [world.a, ...others.map((other) => other.process)]) process.crash();
    expect((await time.settled(waiting, afterDeathsMs(15_000, 4))).valid).toBe(true);
  });

  it('takes a lock that becomes free just before its deadline', async () => {
    const world = new CrowdedWorld();
    const arrivals = await world.endlessArrivals({ areAhead: true });
    const waiting = world.b.acquire('x', { timeout: 8_000 });
    await world.time.advance(7_900);
    expect(world.b.eventsOf('waiting')).toEqual([]);
    await arrivals.end();
    const outcomes = await world.time.settled(Promise.allSettled([waiting]));
    expect(outcomes.map(({ status }) => status)).toEqual(['fulfilled']);
  });

  it('follows the deadline of the next caller when the first one has given up', async () => {
    const world = new CrowdedWorld();
    const arrivals = await world.endlessArrivals({ areAhead: true });
    const outcomes = [1_000, 8_000].map((timeout) => outcomeOf(world.b.acquire('x', { timeout })));
    await world.time.advance(4_000);
    expect(world.b.requests.watches.size).toBe(0);
    await world.time.advance(3_900);
    await arrivals.end();
    expect(await world.time.settled(Promise.all(outcomes))).toEqual(['TIMEOUT', 'done']);
  });

  it('does not take a failed poll for a slow lock', async () => {
    const world = new CrowdedWorld();
    await world.endlessArrivals({ areAhead: true });
    void world.b.acquire('x');
    await world.time.advance(3_000);
    world.injectOnce(on('b', 'get', 'x'), FAILS);
    const sent = (await world.sentWithin(5_000)).filter(on('b', undefined, 'x'));
    expect(new Set(sent.map(({ verb }) => verb))).toEqual(new Set(['get', 'watch']));
  });

  it(
    'joins within the time limit although each of its writes meets an arrival',
    { tags: 'long' },
    async () => {
      const world = new CrowdedWorld();
      await world.endlessArrivals({ areAhead: false });
      void world.b.acquire('x');
      await world.time.advance(5_000);
      expect(world.b.eventsOf('waiting')).toEqual([]);
      await world.time.advance(CROWD_MS - 5_000);
      expect(world.b.eventsOf('waiting')).toMatchObject([{ position: 0 }]);
    },
  );
});

it('a waiter that gives up removes its entry, although a proxy has repeated its join and got a conflict', async () => {
  const { world, time, b } = await locked();
  world.inject((request) => {
    if (!isConditional(request)) return undefined;
    world.store.jsonPatch('x', request.body as PatchOperation[]);
    return { kind: 'slow', there: 5, back: 5 };
  });
  const waiting = b.acquire('x', { timeout: 1_000 });
  await time.advance(500);
  expect(world.queue('x')).toHaveLength(1);
  await expect(time.settled(waiting)).rejects.toMatchObject({ code: 'TIMEOUT' });
  expect(world.queue('x')).toEqual([]);
});

it('a waiter that gives up while a proxy repeats its join removes its entry', async () => {
  const { world, time, b } = await locked();
  const stopping = new AbortController();
  world.inject((request) => {
    if (!isConditional(request)) return undefined;
    world.store.jsonPatch('x', request.body as PatchOperation[]);
    time.schedule(3, () => stopping.abort());
    return { kind: 'slow', there: 5, back: 5 };
  });
  expect(await time.settled(outcomeOf(b.acquire('x', { signal: stopping.signal })))).toBe(
    'ABORTED',
  );
  await time.advance(100);
  expect(world.queue('x')).toEqual([]);
});

it('a newcomer whose watch lags reads the record before it retries', async () => {
  const { world, time, b } = await locked();
  let since = 0;
  world.inject((request) => {
    if (!isConditional(request) || since > 0) return undefined;
    must(world.controlPlane.servers[0]).lag = 5_000;
    world.store.editByHand('x', { annotations: movedMarks('other') });
    since = world.requests.length;
    return { kind: 'slow', there: 5, back: 5 };
  });
  void b.acquire('x');
  await time.advance(1_500);
  expect(world.requests.slice(since).filter(on('b', undefined, 'x'))).toMatchObject([
    { verb: 'get' },
    { verb: 'patch' },
  ]);
});

it('a writer does not back off for a crowd of readers', async () => {
  const world = new CrowdedWorld();
  await world.endlessArrivals({ areAhead: false, mode: 'shared' });
  void world.b.acquire('x');
  await world.time.advance(200);
  expect(world.b.eventsOf('waiting')).toHaveLength(1);
});

describe.each([5, 50, 2_000])('with round trips of %i ms', { tags: 'long' }, (roundTripMs) => {
  it.each(['lock', 'readers', 'semaphore'] as const)(
    'ten new contenders of %s need at most two more of them',
    async (kind) => {
      const meanMs = async (more: { contenders?: 'few' }): Promise<number> => {
        let total = 0;
        for (const seed of [1, 2, 3]) {
          const world = new CrowdedWorld({ seed, roundTripMs });
          world.load = undefined;
          const turns = world
            .spawn(10)
            .map((one) => world.turn(one, { ...SPECS[kind], ...more }, 3 * roundTripMs));
          total += (await world.timed(Promise.all(turns), 600_000)).took;
        }
        return total / 3;
      };
      expect(await meanMs({})).toBeLessThanOrEqual(
        (await meanMs({ contenders: 'few' })) + 2 * roundTripMs,
      );
    },
  );
});

it('a newcomer joins a busy lock with one more request, and the busy processes send none', async () => {
  const world = new CrowdedWorld({ roundTripMs: 50 });
  await world.keepBusy(4);
  const since = world.requests.length;
  await world.time.settled(world.turn(world.a), 800);
  expect(world.requests.slice(since).filter(isConditional)).toMatchObject([{ process: 'a' }]);
});

describe('in a large record', () => {
  async function group(size: number) {
    const world = new CrowdedWorld();
    const members = world.spawn(size);
    for (const member of members) await world.time.settled(member.groups.group('x').join());
    await world.time.advance(100);
    world.load?.tries.clear();
    return { world, time: world.time, members };
  }

  it('members that close at once spread their leaves over a second', { tags: 'long' }, async () => {
    const { world, time, members } = await group(40);
    await time.settled(Promise.all(members.map((member) => member.close())), 1_300);
    expect(world.store.names()).toEqual([]);
    expect(world.tries / 40).toBeLessThan(6);
  });

  it('a single member leaves with one request, at once', async () => {
    const { world, time, members } = await group(20);
    const since = world.requests.length;
    await time.settled(must(members[0]).close(), 20);
    expect(world.requestsOn('x', since)).toEqual(['p0 patch']);
    expect(world.holders('x')).toHaveLength(19);
  });

  it('a member leaves even if its first write is lost', async () => {
    const { world, time, members } = await group(20);
    world.injectOnce(isConditional, { kind: 'lose-request', after: 5 });
    await time.settled(must(members[0]).close());
    expect(world.holders('x')).toHaveLength(19);
  });

  it('members stop delaying their leaves when a writer waits', async () => {
    const { world, time, members } = await group(20);
    world.load = undefined;
    world.injectEach((request) => request.process !== 'a' && isConditional(request), {
      kind: 'slow',
      there: 50,
      back: 50,
    });
    for (const member of members) void member.close();
    await time.settled(pause(world.a.host, 110));
    expect(world.holders('x').length).toBeGreaterThan(10);
    await time.settled(world.a.acquire('x'), 50);
  });

  it('waiters that close at once spread their leaves', { tags: 'long' }, async () => {
    const { world, time, outsider, others } = await backingOff();
    await time.advance(CROWD_MS);
    world.load?.tries.clear();
    await time.settled(
      Promise.all([outsider, ...others.map(({ process }) => process)].map((one) => one.close())),
      1_300,
    );
    expect(world.queue('x')).toEqual([]);
    expect(world.tries / 40).toBeLessThan(6);
  });
});
