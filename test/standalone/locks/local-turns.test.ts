import { describe, expect, it, onTestFinished } from 'vitest';
import { findLockToPause, resize } from '../../../src/primitives/lock/resize.ts';
import type { ConnectionEnd } from '../../../src/sidecar/connection.ts';
import { TestCluster } from '../../../src/testing/index.ts';
import { FORBIDDEN, must, on, sleep } from '../support/world/helpers.ts';
import { SidecarPod } from '../support/world/sidecars.ts';
import { World } from '../support/world/world.ts';

/** A cluster whose processes have callers that repeat a call until the test ends. */
class BusyWorld extends World {
  #isOver = false;

  constructor(roundTripMs = 10) {
    super();
    this.latency = () => roundTripMs / 2;
    onTestFinished(() => void (this.#isOver = true));
  }

  loop(callers: number, call: () => Promise<unknown>): void {
    for (let index = 0; index < callers; index += 1) {
      void (async () => {
        while (!this.#isOver) await call();
      })();
    }
  }

  /** Takes about `ms`. Without jitter, the callers would move in lockstep. */
  work(ms: number): Promise<void> {
    return sleep(this, ms * (0.8 + 0.4 * this.random()));
  }

  pool(process: string, permits: number) {
    const found = this.processes.find(({ name }) => name === process) ?? this.process(process);
    return found.locks.semaphore('x', permits);
  }
}

describe('a busy mutex', () => {
  it.each([
    [5, 0],
    [300, 0],
    [2_000, 0],
    [300, 100],
    [2_000, 100],
  ])(
    'with holds of %i ms reaches another process within 500 ms and one hold, beside %i other held locks',
    async (holdMs, others) => {
      const { world, time, a, b } = new BusyWorld();
      const names = Array.from({ length: others }, (_, index) => `other-${index}`);
      await time.settled(Promise.all(names.map((name) => a.acquire(name))));
      await time.advance(2_000);
      world.loop(2, () => a.lock('x').run(() => sleep(world, holdMs)));
      await time.advance(30);
      expect((await world.timed(b.lock('x').acquire())).took).toBeLessThan(500 + holdMs);
    },
  );

  it('gives way after 32 short holds, although its window is still open', async () => {
    const { world, time, a, b } = new BusyWorld(100);
    let holds = 0;
    const first = await time.settled(a.lock('x').acquire());
    world.loop(2, () => a.lock('x').run(() => sleep(world, 1).then(() => (holds += 1))));
    const waiting = b.lock('x').acquire();
    await time.runUntil(() => world.queue('x').length === 1, 1_000);
    void first.release();
    await time.settled(waiting);
    expect(holds).toBeGreaterThanOrEqual(16);
    expect(holds).toBeLessThanOrEqual(32);
  });

  it('stays in use for 85 % of the time with round trips of 100 ms', async () => {
    const { world, time, a, b, c } = new BusyWorld(100);
    let holds = 0;
    for (const process of [a, b, c]) {
      world.loop(4, () => process.lock('x').run(() => sleep(world, 50).then(() => (holds += 1))));
    }
    await time.advance(30_000);
    expect((holds * 50) / 30_000).toBeGreaterThan(0.85);
  });
});

describe('a busy semaphore', () => {
  it.each([
    [10, 20],
    [50, 20],
    [50, 200],
  ])(
    'with %i permits and holds of %i ms delivers 90 percent of its limit, and never more',
    async (permits, holdMs) => {
      const world = new BusyWorld();
      const seen = { inside: 0, max: 0, holds: 0 };
      for (const name of ['a', 'b', 'c']) {
        world.loop(Math.ceil((2 * permits) / 3), () =>
          world.pool(name, permits).run(async () => {
            seen.max = Math.max(seen.max, (seen.inside += 1));
            await world.work(holdMs);
            seen.inside -= 1;
            seen.holds += 1;
          }),
        );
      }
      await world.time.advance(2_000);
      seen.holds = 0;
      const requests = await world.sentWithin(3_000);
      expect(seen.max).toBe(permits);
      expect((seen.holds * holdMs) / 3_000 / permits).toBeGreaterThan(0.9);
      expect(requests.length / seen.holds).toBeLessThan(0.2);
    },
  );

  it('gives each busy process about the same share', async () => {
    const world = new BusyWorld();
    const holds = [0, 0, 0];
    for (const index of holds.keys()) {
      world.loop(30, () =>
        world.pool(`p${index}`, 30).run(async () => {
          await world.work(50);
          holds[index] = (holds[index] ?? 0) + 1;
        }),
      );
      await world.time.advance(1_000);
    }
    holds.fill(0);
    await world.time.advance(3_000);
    expect(Math.min(...holds) / Math.max(...holds)).toBeGreaterThan(0.8);
  });

  it('keeps its queue moving, and opens no watches for sessions that keep getting permits', async () => {
    const world = new BusyWorld();
    for (const name of ['a', 'b'])
      world.loop(20, () => world.pool(name, 20).run(() => world.work(50)));
    await world.time.advance(2_000);
    const before = world.queue('x');
    const requests = await world.sentWithin(3_000);
    expect(before).not.toEqual([]);
    expect(world.queue('x').filter((id) => before.includes(id))).toEqual([]);
    expect(requests.filter(({ verb }) => verb === 'watch')).toEqual([]);
  });

  it('shows the metadata of recent callers', async () => {
    const world = new BusyWorld();
    const pool = world.pool('a', 30);
    world.loop(40, () => pool.run(() => world.work(50), { metadata: { at: world.time.now } }));
    await world.time.advance(6_000);
    const { holders } = await world.time.settled(pool.status());
    expect(holders.length).toBeGreaterThan(20);
    expect(Math.min(...holders.map(({ metadata }) => Number(metadata?.at)))).toBeGreaterThan(
      world.time.now - 3_000,
    );
  });

  it('gives passed permits tokens that a slot of a pool accepts', async () => {
    const world = new BusyWorld();
    const slots = Array.from({ length: 10 }, () => ({ highest: 0n }));
    const seen = { calls: 0, rejected: 0 };
    for (const name of ['a', 'b', 'c']) {
      world.loop(7, () =>
        world.pool(name, 10).run(async ({ fence }) => {
          const slot = slots.shift() ?? expect.unreachable('more holders than permits');
          seen.calls += 1;
          if (fence < slot.highest) seen.rejected += 1;
          else slot.highest = fence;
          await world.work(20);
          slots.push(slot);
        }),
      );
    }
    await world.time.advance(3_000);
    expect(seen.calls).toBeGreaterThan(1_000);
    expect(seen.rejected).toBeLessThan(seen.calls / 100);
  });

  it('never lowers the token of a passed permit when a restarted watch is stale', async () => {
    const { world, time, a } = new BusyWorld();
    world.loop(20, () => world.pool('a', 10).run(() => world.work(20)));
    await time.advance(2_000);
    for (const server of world.controlPlane.servers) server.lag = 1;
    // With jitter, the newer events arrive some time after the stale state.
    world.latency = () => 20 * world.random();
    world.cacheLag = 3;
    for (let restart = 0; restart < 10; restart += 1) {
      for (const watch of [...a.requests.watches]) watch.expire();
      await time.advance(1_000);
    }
    const tokens = a
      .eventsOf('acquired')
      .flatMap(({ how, fence }) => (how === 'local' ? fence : []));
    expect(tokens.length).toBeGreaterThan(1_000);
    expect(tokens.filter((token, index) => token < (tokens[index - 1] ?? 0n))).toEqual([]);
  });

  it.each([
    ['an error', '1m', () => Promise.reject(new Error('failed'))],
    ['an expiry', '20ms', () => Promise.resolve()],
  ] as const)('gives the caller after %s a higher token', async (_, atMost, end) => {
    const world = new BusyWorld();
    const pool = world.pool('a', 1);
    let token = 0n;
    const first = pool.run(
      ({ fence }) =>
        sleep(world, 50)
          .then(() => (token = fence))
          .then(end),
      { atMost },
    );
    first.catch(() => undefined);
    expect(await world.time.settled(pool.run(({ fence }) => fence))).toBeGreaterThan(token);
    expect(world.a.eventsOf('acquired')).toMatchObject([{ how: 'created' }, { how: 'granted' }]);
  });

  it("gives a higher token to the sidecar's client after one whose process has ended", async () => {
    await using cluster = new TestCluster();
    const pod = new SidecarPod(cluster, 'a', '15s', 0);
    let endProcess: (end: ConnectionEnd) => void = () => undefined;
    await pod.send('POST /processes/p?port=1', undefined, {
      dedicate: (_, onEnd) => void (endProcess = onEnd),
    });
    const first = await pod.request('POST /locks/x?permits=1', 'p');
    const waiting = pod.send('POST /locks/x?permits=1');
    await cluster.advance('10ms');
    endProcess('fin');
    const second = await cluster.settled(waiting);
    expect(BigInt(must(second.fence))).toBeGreaterThan(BigInt(must(first.fence)));
  });

  it("at the guard's limit gives way to another process of its Pod", async () => {
    const world = new BusyWorld();
    const message =
      'denied request: leasehold-guard/full: one Pod or user may hold a lock at most 32 times at once';
    const listed = new Set<string>();
    world.injectEach(
      ({ name, body }) => {
        const known = [...world.holders('x'), ...world.queue('x')];
        const ids =
          JSON.stringify(body ?? {}).match(/(?<=(holder|queue)\.leasehold\.dev(\/|~1))[\w-]+/g) ??
          [];
        const isNew = (id: string): boolean => !known.includes(id) && !listed.has(id);
        for (const id of known) listed.add(id);
        return name === 'x' && known.length >= 32 && ids.some(isNew);
      },
      { ...FORBIDDEN, message },
    );
    for (const name of ['a', 'b']) world.process(name, { principalPod: 'one' });
    world.loop(60, () => world.pool('a', 50).run(() => world.work(200)));
    await world.time.advance(3_000);
    void world.pool('b', 50).run(() => undefined);
    await world.time.advance(5_000);
    expect(world.b.eventsOf('acquired')).toHaveLength(1);
  });

  it('passes no permit to a caller that wants more', async () => {
    const world = new BusyWorld();
    const pool = world.pool('a', 2);
    const [first] = await world.time.settled(Promise.all([pool.acquire(), pool.acquire()]));
    void pool.acquire({ permits: 2 });
    void first.release();
    await world.time.advance(5_000);
    expect(world.a.eventsOf('acquired')).toHaveLength(2);
  });

  it.each([20, 150])(
    'with holds of %i ms makes room for a call that wants all permits',
    async (holdMs) => {
      const world = new BusyWorld();
      world.loop(20, () => world.pool('a', 10).run(() => world.work(holdMs)));
      await world.time.advance(2_000);
      const { took } = await world.timed(world.pool('b', 10).acquire({ permits: 10 }));
      expect(took).toBeLessThan(1_000 + 2 * holdMs);
    },
  );

  it('returns the permits of long jobs that end together to the queue', async () => {
    const world = new BusyWorld();
    const job = () => sleep(world, 10_000 - (world.time.now % 10_000));
    world.loop(20, () => world.pool('a', 10).run(job));
    await world.time.advance(5_000);
    const calls = Array.from({ length: 10 }, () => world.pool('b', 10).run(job));
    expect((await world.timed(Promise.all(calls))).took).toBeLessThan(36_000);
  });

  it('passes no permit that it was asked to release', async () => {
    const world = new BusyWorld();
    const pool = world.pool('a', 1);
    const first = await world.time.settled(pool.acquire());
    const second = pool.acquire();
    await world.time.settled(pool.requestRelease());
    void first.release();
    expect((await world.time.settled(second)).fence).toBeGreaterThan(first.fence);
  });

  it.each([
    [10, 0],
    [10, 1],
    [100, 0],
    [100, 1],
  ])(
    'with round trips of %i ms is resized to %i, and obeys that limit',
    async (roundTripMs, limit) => {
      const world = new BusyWorld(roundTripMs);
      const seen = { inside: 0, max: 0 };
      for (const name of ['a', 'b', 'c']) {
        world.loop(7, () =>
          world.pool(name, 10).run(async () => {
            seen.max = Math.max(seen.max, (seen.inside += 1));
            await world.work(20);
            seen.inside -= 1;
          }),
        );
      }
      await world.time.advance(100 * roundTripMs);
      const { took } = await world.timed(world.pool('admin', 10).resize(limit));
      expect(took).toBeLessThan(10 * roundTripMs);
      await world.time.advance(30 * roundTripMs + 500);
      seen.max = 0;
      await world.time.advance(2_000);
      expect(seen.max).toBe(limit);
    },
  );

  it('is resized while its record changes without a gap', async () => {
    const world = new BusyWorld();
    for (let index = 0; index < 6; index += 1) {
      world.loop(1, () => world.pool(`p${index}`, 4).run(() => world.work(20)));
    }
    await world.time.advance(1_000);
    const admin = world.pool('admin', 4);
    world.injectEach(on('admin', 'replace', 'x'), { kind: 'slow', there: 100, back: 5 });
    const resizing = admin.resize(2).catch(() => undefined);
    await world.time.advance(500);
    expect((await world.time.settled(admin.status())).permits?.limit).toBe(2);
    await resizing;
  });

  it('frees the permits of a process that has crashed', async () => {
    const world = new BusyWorld();
    for (const name of ['a', 'b']) {
      world.loop(10, () =>
        world
          .pool(name, 6)
          .run(() => world.work(100))
          .catch(() => new Promise(() => undefined)),
      );
    }
    await world.time.advance(2_000);
    world.a.crash();
    await world.time.advance(20_000);
    const { holders } = await world.time.settled(world.pool('b', 6).status());
    expect(new Set(holders.map(({ process }) => process))).toEqual(new Set(['b']));
  });
});

it.each(['exclusive', 'shared'] as const)(
  'a process that is busy in mode %s obeys a pause',
  async (mode) => {
    const { world, time, a, b } = new BusyWorld();
    let holds = 0;
    world.loop(3, () => a.lock('x', { mode }).run(() => world.work(20).then(() => (holds += 1))));
    await time.advance(2_000);
    const pausing = findLockToPause(b.casContext, 'x').then((lock) =>
      resize(b.casContext, lock, 0),
    );
    await time.settled(pausing);
    await time.advance(500);
    const before = holds;
    await time.advance(2_000);
    expect([before > 50, holds]).toEqual([true, before]);
  },
);
