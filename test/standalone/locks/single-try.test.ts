import { describe, expect, it } from 'vitest';
import { TestCluster } from '../../../src/testing/index.ts';
import { BACKENDS } from '../support/world/backends.ts';
import { rejection } from '../support/world/helpers.ts';
import { SERVICE, served } from '../support/world/lock-servers.ts';
import { locked } from '../support/world/locked.ts';
import { World } from '../support/world/world.ts';

const ONCE = { timeout: 0 };
const work = () => 'ran';

function slowWorld(oneWayMs: number): World {
  const world = new World();
  world.injectEach(() => true, { kind: 'slow', there: oneWayMs, back: oneWayMs });
  return world;
}

describe('a call with timeout 0', () => {
  it('gets a free lock although the API server needs 40 ms', async () => {
    const { time, a } = slowWorld(20);
    const { locks } = a;
    const calls = [
      locks.lock('x').run(work, ONCE),
      locks.lock('y', { mode: 'shared' }).run(work, { timeout: '0s' }),
      locks.semaphore('z', 2).run(work, ONCE),
      locks.lockAll(['p', 'q']).run(work, ONCE),
    ];
    expect(await time.settled(Promise.all(calls))).toEqual(['ran', 'ran', 'ran', 'ran']);
  });

  it('gets a free lock of a lock server', async () => {
    const { time, a } = served();
    await time.advance(30_000);
    expect(await time.settled(a.server(SERVICE).lock('x').run(work, ONCE))).toBe('ran');
  });

  it('does not join the queue of a held lock', async () => {
    const { world, time, b } = await locked();
    const error = await time.settled(rejection(b.lock('x').run(work, ONCE)), 500);
    expect(error).toMatchObject({
      code: 'TIMEOUT',
      message: expect.stringMatching(/within 0 ms.*held by a-/) as string,
    });
    expect(world.requestsOn('x').filter((one) => one.startsWith('b '))).toEqual([
      'b create',
      'b get',
    ]);
    expect(b.eventsOf('wait-failed')).toMatchObject([{ code: 'TIMEOUT' }]);
  });

  it('fails after a second on a slow API server, and frees a lock that it gets later', async () => {
    const { world, time, a } = slowWorld(300);
    const error = await time.settled(rejection(a.lock('x').run(work, ONCE)), 1_001);
    expect(error).toMatchObject({ code: 'TIMEOUT' });
    await time.advance(5_000);
    expect(world.requestsOn('x')).toContain('a create');
    expect(world.store.peek('x')).toBeUndefined();
  });

  it('gets the lock of a dead holder if it is repeated for a TTL', async () => {
    await using cluster = new TestCluster();
    const dead = cluster.process('dead');
    await cluster.settled(dead.leasehold.lock('x').acquire());
    dead.crash();
    const lock = cluster.process('own').leasehold.lock('x');
    const results = [];
    for (let call = 0; call < 6; call += 1) {
      results.push(await cluster.settled(lock.run(work, ONCE).catch(() => 'failed')));
      await cluster.advance('4s');
    }
    expect([results.at(0), results.at(-1)]).toEqual(['failed', 'ran']);
  });

  it('gives lockAll one second for all locks', async () => {
    const { time, a } = slowWorld(150);
    const all = a.locks.lockAll(['p', 'q', 'r', 's']);
    const error = await time.settled(rejection(all.run(work, ONCE)), 1_251);
    expect(error).toMatchObject({ code: 'TIMEOUT' });
  });

  it('is not what a deadline becomes when it runs out inside lockAll', async () => {
    const { time, a } = slowWorld(20);
    await time.settled(a.lock('session').run(work));
    const acquiring = rejection(a.locks.lockAll(['p', 'q']).acquire({ timeout: 60 }));
    expect(await time.settled(acquiring)).toMatchObject({
      code: 'TIMEOUT',
      message: expect.stringMatching(/lock q was not/) as string,
    });
  });
});

describe.each(BACKENDS)('a call with timeout 0 on %s', (_, start) => {
  it('fails with TIMEOUT and no cause if the lock is held, and runs when it is free', async () => {
    await using cluster = new TestCluster();
    const locksOf = await start(cluster);
    const held = await cluster.settled(locksOf('other').lock('x').acquire());
    const lock = locksOf('own').lock('x');
    const error = await cluster.settled(rejection(lock.run(work, ONCE)));
    expect(error).toMatchObject({ code: 'TIMEOUT' });
    expect(error).not.toHaveProperty('cause');
    await cluster.settled(held.release());
    expect(await cluster.settled(lock.run(work, ONCE))).toBe('ran');
  });

  it('fails with TIMEOUT within a second of an outage', async () => {
    await using cluster = new TestCluster();
    const locksOf = await start(cluster);
    const own = cluster.process('own');
    const lock = locksOf(own).lock('x');
    await cluster.settled(lock.run(work));
    own.disconnect();
    for (const wait of ['1ms', '1m']) {
      await cluster.advance(wait);
      let error: unknown;
      lock.run(work, ONCE).catch((thrown: unknown) => (error = thrown));
      await cluster.advance('1s');
      expect(error).toMatchObject({ code: 'TIMEOUT' });
    }
  });

  it('lets the timers of its own process run when it is repeated in a loop', async () => {
    await using cluster = new TestCluster();
    const lock = (await start(cluster))('own').lock('x');
    await cluster.settled(lock.acquire());
    let hasFailed = false;
    lock.acquire(ONCE).catch(() => (hasFailed = true));
    for (let turn = 0; turn < 1_000; turn += 1) await Promise.resolve();
    expect(hasFailed).toBe(false);
    await cluster.advance(1);
    expect(hasFailed).toBe(true);
  });
});

it.each(['run', 'acquire', 'tryAcquire'] as const)(
  '%s of lockAll respects an inherited signal',
  async (method) => {
    await using cluster = new TestCluster();
    const all = cluster.process('own').leasehold.lockAll(['x', 'y']);
    const options = Object.create({ signal: AbortSignal.abort() }) as object;
    const call = method === 'run' ? all.run(work, options) : all[method](options);
    expect(await cluster.settled(rejection(call))).toMatchObject({ code: 'ABORTED' });
  },
);
