import { describe, expect, it } from 'vitest';
import { pause } from '../../../src/util/clock.ts';
import { READS, type Fault } from '../sim/world/network.ts';
import type { VirtualProcess } from '../sim/world/process.ts';
import { FAILS, MINUTE, on, outcomeOf, rejection } from '../support/world/helpers.ts';
import { World } from '../support/world/world.ts';

const LONG_TTL = { ttl: 300 };
const UNAVAILABLE: Fault = { kind: 'proxy', status: 503 };
const OUTAGES: [string, Fault][] = [
  ['503s', UNAVAILABLE],
  ['refused connections', { kind: 'unsent' }],
  ['silence', { kind: 'lose-request' }],
];

/** Two processes with a TTL of 5 minutes. Process `a` holds the lock `long`. */
async function start() {
  const world = new World();
  const [a, b] = [world.process('a', LONG_TTL), world.process('b', LONG_TTL)];
  const held = await world.time.settled(a.acquire('long'));
  return { world, time: world.time, a, b, held };
}

function afterASecond({ host }: VirtualProcess): AbortSignal {
  const timeout = new AbortController();
  void pause(host, 1_000).then(() => timeout.abort());
  return timeout.signal;
}

const CALLS: Record<string, (process: VirtualProcess, name: string) => Promise<unknown>> = {
  acquire: (process, name) => process.lock(name).acquire({ timeout: 1_000 }),
  tryAcquire: (process, name) => process.lock(name).tryAcquire(),
  semaphore: ({ locks }, name) => locks.semaphore(name, 2).acquire({ timeout: 1_000 }),
  counter: ({ shared }, name) => shared.counter(name).add(1, { timeout: 1_000 }),
  group: (process, name) => process.groups.group(name).join({ signal: afterASecond(process) }),
  election: (process, name) => process.election(name).acquire({ signal: afterASecond(process) }),
};

describe.each(OUTAGES)('during an outage with %s', (_, fault) => {
  it.each(Object.entries(CALLS))(
    'failed calls of %s send nothing and leave nothing',
    { tags: 'long' },
    async (_, call) => {
      const { world, time, a, held } = await start();
      const heal = world.injectEach(on('a'), fault);
      /** Returns the highest number of timers, which rises and falls with the timeouts of the requests. */
      const callFor = async (seconds: number): Promise<number> => {
        let timers = 0;
        for (let count = 0; count < 10 * seconds; count += 1) {
          call(a, `x-${Math.round(time.now)}`).catch(() => undefined);
          await time.advance(100);
          timers = Math.max(timers, a.host.timers);
        }
        return timers;
      };
      const timers = await callFor(60);
      const sent = world.requests.length;
      expect(await callFor(40)).toBeLessThan(timers + 20);
      expect(world.requests.length - sent).toBeLessThan(2 * 40);

      await time.advance(4_000);
      heal();
      expect((await world.timed(call(a, 'soon').catch(() => a.acquire('next')))).took).toBeLessThan(
        3_000,
      );
      expect(held.valid).toBe(true);
    },
  );

  it.each(['a', 'b'] as const)(
    'each try of %s fails with the cause, whatever else wants the lock',
    async (name) => {
      const { world, time, a, held } = await start();
      const process = world[name];
      world.injectEach(() => true, fault);
      process.acquire('wanted').catch(() => undefined);
      void held.release();
      const locks = [...['x', 'x', 'wanted'].map((lock) => process.lock(lock)), a.lock('long')];
      for (let round = 0; round < 2; round += 1) {
        const { value, took } = await world.timed(
          Promise.all(locks.map((lock) => outcomeOf(lock.tryAcquire()))),
        );
        expect(value).toEqual(locks.map(() => 'API_UNREACHABLE'));
        expect(took).toBeLessThan(5_100);
        await time.advance(15_000);
      }
    },
  );

  it('a release reports that it gets no response', async () => {
    const { world, time, a, held } = await start();
    const term = await time.settled(a.lead(a.election('leader', { ttl: '5m' })));
    world.injectEach(on('a'), fault);
    void held.release();
    void term.resign();
    await time.advance(8_000);
    const errors = a.eventsOf('api-trouble').map(({ error }) => error);
    expect(errors).toContainEqual(expect.stringContaining('cannot release lock long'));
    expect(errors).toContainEqual(expect.stringContaining('cannot release election leader'));
  });
});

it('a process that only renews sends a single probe during an outage', async () => {
  const { world, time, a } = await start();
  await time.advance(2_000);
  await world.outage(a, MINUTE);
  expect(world.requests.filter(on('a', 'get', 'leasehold-probe'))).toHaveLength(1);
});

it('a process that only reads sends only probes during an outage', async () => {
  const { world, time, b } = await start();
  world.injectEach(on('b'), UNAVAILABLE);
  for (let count = 0; count < 200; count += 1) {
    b.lock('long')
      .status()
      .catch(() => undefined);
    await time.advance(100);
  }
  expect(world.requests.filter(on('b')).length).toBeLessThan(20);
});

it('a lost probe does not keep the circuit closed in the next outage', async () => {
  const { world, time, b } = await start();
  const read = (): void =>
    void b
      .lock('long')
      .status()
      .catch(() => undefined);
  const found = world.injectEach(on('b', 'get', 'leasehold-probe'), { kind: 'lose-request' });
  const heal = world.injectEach(on('b', 'get', 'long'), UNAVAILABLE);
  read();
  await time.advance(10);
  found();
  heal();
  await time.advance(1_500);
  await time.settled(b.acquire('x'));

  world.injectEach(on('b'), UNAVAILABLE);
  for (let count = 0; count < 70; count += 1) {
    read();
    await time.advance(100);
  }
  expect(world.requests.filter(on('b', 'get', 'long')).length).toBeLessThan(40);
});

it('a call that times out unsent has the cause of the outage', async () => {
  const { world, time, a } = await start();
  world.injectEach(on('a'), UNAVAILABLE);
  await time.advance(MINUTE);
  const error = await time.settled(rejection(a.acquire('x', { timeout: 1_000 })));
  expect(error).toMatchObject({ code: 'TIMEOUT', cause: { code: 'API_UNREACHABLE' } });
  expect(String(error)).toContain('503');
  expect(world.requests.filter(({ name }) => name === 'x')).toEqual([]);
});

it('a try of several locks fails without waiting for the release of the first', async () => {
  const { world, a } = await start();
  world.injectEach((request) => !on('a', 'create', 'x')(request), UNAVAILABLE);
  const { value, took } = await world.timed(outcomeOf(a.locks.lockAll(['x', 'y']).tryAcquire()));
  expect(value).toBe('API_UNREACHABLE');
  expect(took).toBeLessThan(5_500);
});

it('concurrent tries share the evidence that a lock is taken', async () => {
  const { world, time, b } = await start();
  for (let round = 0; round < 2; round += 1) {
    const tries = Array.from({ length: 50 }, () => b.lock('long').tryAcquire());
    expect(new Set(await time.settled(Promise.all(tries)))).toEqual(new Set([undefined]));
  }
  expect(world.requests.filter(on('b', undefined, 'long'))).toHaveLength(4);
});

it.each([
  ['one Lease', on('a', undefined, 'broken')],
  ['reads', on('a', 'get')],
  ['deletions', on('a', 'remove')],
])('errors of %s do not delay other calls', async (_, matches) => {
  const { world, time, a } = await start();
  const broken = await time.settled(a.acquire('broken'));
  world.injectEach(matches, FAILS);
  void broken.release();
  a.shared
    .counter('count')
    .add(1)
    .catch(() => undefined);
  for (const name of 'uvwxyz') {
    await time.advance(2_300);
    expect((await world.timed(a.acquire(name))).took).toBeLessThan(50);
  }
});

describe('with a TTL of 5 minutes', () => {
  const LOST: Fault = { kind: 'lose-answer' };

  it('a lost response to a CREATE or a release costs a second', async () => {
    const { world, a } = await start();
    world.injectOnce(on('a', 'create', 'x'), LOST);
    world.injectOnce(on('a', 'remove', 'x'), LOST);
    const acquired = await world.timed(a.acquire('x'));
    expect(acquired.took).toBeLessThan(1_100);
    expect((await world.timed(acquired.value.release())).took).toBeLessThan(1_100);
  });

  it.each(['patch', 'get'] as const)(
    'a lost response to a %s does not hide a grant',
    async (verb) => {
      const { world, time, b, held } = await start();
      world.injectEach(
        (request) => on('b', verb, 'long')(request) && (verb === 'get' || !request.lane),
        LOST,
      );
      const next = b.acquire('long');
      await time.advance(14_000);
      void held.release();
      expect((await world.timed(next)).took).toBeLessThan(100);
    },
  );

  it('a lost response does not hide that a reader has joined the holders', async () => {
    const { world, time, a, b } = await start();
    await time.settled(a.acquire('x', {}, { mode: 'shared' }));
    world.injectOnce(on('b', 'replace', 'x'), LOST);
    expect((await world.timed(b.acquire('x', {}, { mode: 'shared' }))).took).toBeLessThan(1_100);
  });

  it('a lost response does not hide the win of an election', async () => {
    const { world, a } = await start();
    world.injectOnce(on('a', 'create', 'leader'), LOST);
    expect((await world.timed(a.lead(a.election('leader', { ttl: '5m' })))).took).toBeLessThan(
      1_200,
    );
  });

  it('a lost release is repeated after 1 s', async () => {
    const { world, time, held } = await start();
    const heal = world.injectEach(on('a', 'remove'), { kind: 'lose-request' });
    const released = held.release();
    await time.advance(100);
    heal();
    expect((await world.timed(released)).took).toBeLessThan(1_100);
  });

  it.each(['acquire', 'tryAcquire'] as const)(
    'a lost CREATE of %s is repeated after 1 s',
    async (call) => {
      const { world, time, a } = await start();
      const heal = world.injectEach(on('a', 'create'), { kind: 'lose-request' });
      const acquired = a.lock('x')[call]();
      await time.advance(100);
      heal();
      const { value, took } = await world.timed<{ valid: boolean } | undefined>(acquired);
      expect(value?.valid).toBe(true);
      expect(took).toBeLessThan(1_100);
    },
  );

  it('a lost join is repeated after 1 s', async () => {
    const { world, time, b } = await start();
    const heal = world.injectEach(on('b', 'patch'), { kind: 'lose-request' });
    void b.acquire('long');
    await time.advance(500);
    heal();
    expect(b.eventsOf('waiting')).toHaveLength(0);
    await time.advance(600);
    expect(b.eventsOf('waiting')).toHaveLength(1);
  });

  it('a CREATE that seemed lost does not block the lock if it arrives after the release', async () => {
    const { world, time, a, b } = await start();
    world.injectOnce(on('a', 'create', 'x'), { kind: 'slow', there: 8_000, back: 1 });
    await world.acquireAndRelease(a.acquire('x'));
    await time.advance(10_000);
    expect(world.store.peek('x')).toBeDefined();
    expect((await world.timed(b.acquire('x'))).took).toBeLessThan(3_000);
  });

  it('a CREATE whose response was lost is not repeated after the release', async () => {
    const { world, a } = await start();
    world.injectOnce(on('a', 'create', 'x'), LOST);
    await world.acquireAndRelease(a.acquire('x'));
    expect((await world.sentWithin(10_000)).filter(on('a', 'create', 'x'))).toEqual([]);
  });

  it.each([3_000, 20_000])(
    'only the first CREATE is hedged if all writes suddenly take %i ms, and neither is delayed',
    async (there) => {
      const { world, time, a } = await start();
      world.injectEach(({ verb }) => !READS.has(verb), { kind: 'slow', there, back: 1 });
      await time.settled(a.acquire('x'), there + 100);
      await time.settled(a.acquire('y'), there + 100);
      expect(world.requests.filter(on('a', 'create', 'x'))).toHaveLength(2);
      expect(world.requests.filter(on('a', 'create', 'y'))).toHaveLength(1);
    },
  );

  it('a CREATE is sent once if all requests suddenly take 3 s', async () => {
    const { world, time, a } = await start();
    world.injectEach(on('a'), { kind: 'slow', there: 3_000, back: 1 });
    await time.settled(a.acquire('x'));
    expect(world.requests.filter(on('a', 'create', 'x'))).toHaveLength(1);
  });

  it('the budget limits the hedges of slow requests', async () => {
    const { world, time, a } = await start();
    world.injectEach(on('a', 'create'), { kind: 'slow', there: 3_000, back: 1 });
    const before = world.requests.length;
    await time.settled(
      Promise.all(Array.from({ length: 100 }, (_, index) => a.acquire(`x-${index}`))),
    );
    expect(world.requests.slice(before).filter(on('a', 'create'))).toHaveLength(100 + 16);
  });

  it('hedges that replace lost requests do not use up the budget', async () => {
    const { world, time, a } = await start();
    const heal = world.injectEach(on('a', 'create'), { kind: 'lose-request' });
    const calls = Array.from({ length: 100 }, (_, index) => a.acquire(`x-${index}`));
    await time.advance(100);
    heal();
    expect((await world.timed(Promise.all(calls))).took).toBeLessThan(1_100);
  });

  it('a try whose hedge finds its own Lease holds the lock', async () => {
    const { world, time, a } = await start();
    world.injectOnce(on('a', 'create', 'x'), LOST);
    expect((await time.settled(a.lock('x').tryAcquire()))?.valid).toBe(true);
  });

  it('a try succeeds if only CREATEs take 20 s', async () => {
    const { world, time, a } = await start();
    world.injectEach(on('a', 'create'), { kind: 'slow', there: 20_000, back: 1, isDropped: true });
    expect((await time.settled(a.lock('x').tryAcquire(), 23_000))?.valid).toBe(true);
  });

  it.each(['lose-request', 'lose-answer'] as const)(
    'CREATEs do not stay pending after %s',
    async (kind) => {
      const { world, time, a } = await start();
      world.injectEach(on('a', 'create'), { kind });
      const calls = Array.from({ length: 50 }, (_, index) =>
        outcomeOf(a.acquire(`x-${index}`, { timeout: 1_500 })),
      );
      await time.advance(500);
      expect(a.meter.pending).toBeGreaterThanOrEqual(calls.length);
      await time.advance(3_200);
      expect(a.meter.pending).toBeLessThan(2);
    },
  );

  it('a slow release is hedged once', async () => {
    const { world, time, held } = await start();
    world.injectEach(on('a', 'remove'), { kind: 'slow', there: 7_000, back: 1 });
    await time.settled(held.release());
    expect(world.requests.filter(on('a', 'remove', 'long'))).toHaveLength(2);
  });

  it('writes that suddenly take 20 s still acquire and release a lock', async () => {
    const { world, time, a, held } = await start();
    world.injectEach(({ verb }) => !READS.has(verb), {
      kind: 'slow',
      there: 20_000,
      back: 1,
      isDropped: true,
    });
    const [tried] = await time.settled(
      Promise.all([a.lock('x').tryAcquire(), held.release()]),
      20_500,
    );
    expect(tried?.valid).toBe(true);
    expect(world.store.peek('long')).toBeUndefined();
  });

  it('a handover takes under 3 s after a failover has left dead connections', async () => {
    const { world, time, a, b, held } = await start();
    const next = b.acquire('long');
    await time.advance(2_000);
    for (const { name, requests } of [a, b]) {
      for (const watch of requests.watches) watch.silence();
      const heal = world.injectEach(
        (request) => request.process === name && !request.needsNewConnection,
        {
          kind: 'lose-request',
        },
      );
      Object.assign(requests, { dropConnections: heal });
    }
    // The waiter has polled by then, but the holder has sent nothing.
    await time.advance(13_000);
    void held.release();
    expect((await world.timed(next)).took).toBeLessThan(3_000);
  });

  describe.each([
    [3_000, 'with a timeout', { timeout: '10m' }],
    [15_000, 'without a limit', {}],
  ] as const)('within %i ms, a waiter %s', (limitMs, _, options) => {
    it.each([50, 52, 54, 56, 58, 60])(
      'replaces its dead watch after an outage of %i s',
      async (seconds) => {
        const { world, time, b, held } = await start();
        const next = b.acquire('long', options);
        await time.advance(2_000);
        for (const watch of b.requests.watches) watch.silence();
        const heal = world.injectEach(on('b'), { kind: 'lose-request' });
        await time.advance(seconds * 1_000);
        heal();
        void held.release();
        expect((await world.timed(next)).took).toBeLessThan(limitMs);
      },
    );
  });

  it.each<[string, (process: VirtualProcess) => Promise<unknown>]>([
    ['CREATE', (process) => process.acquire('x')],
    ['read', ({ shared }) => shared.counter('x').add(1)],
    ['read without a hedge', ({ shared }) => shared.counter('x').get()],
  ])('a %s on a dead connection is repeated within 3 s', async (_, call) => {
    const { world, a } = await start();
    const heal = world.injectEach(
      (request) => request.process === 'a' && !request.needsNewConnection,
      {
        kind: 'lose-request',
      },
    );
    Object.assign(a.requests, { dropConnections: heal });
    expect((await world.timed(call(a))).took).toBeLessThan(3_000);
  });

  it('writes of varying latency do not look like dead connections', async () => {
    const { world, time, a } = await start();
    await time.settled(a.lead(a.election('leader', { ttl: '5m' })));
    const latencies = [1_500, 4_000, 10, 2_500, 10];
    let count = 0;
    world.inject(({ verb }) =>
      READS.has(verb)
        ? undefined
        : { kind: 'slow', there: latencies[count++ % latencies.length] ?? 0, back: 1 },
    );
    await time.advance(5_000);
    expect((await world.sentWithin(MINUTE)).filter(on('a', 'watch'))).toEqual([]);
  });
});

it('a standby that never writes stops reopening its watches during an outage', async () => {
  const { world, time, a, b } = await start();
  const options = { ttl: 5 * MINUTE };
  const names = Array.from({ length: 10 }, (_, index) => `tenant-${index}`);
  const terms = await time.settled(
    Promise.all(names.map((name) => a.lead(a.election(name, options)))),
  );
  const next = Promise.all(names.map((name) => b.lead(b.election(name, options))));
  await time.advance(1_000);
  const heal = world.injectEach(on('b'), UNAVAILABLE);
  for (const watch of b.requests.watches) watch.cut();
  await time.advance(3_000);
  const sent = world.requests.length;
  await time.advance(20_000);
  expect(world.requests.slice(sent).filter(({ verb }) => verb === 'watch')).toHaveLength(0);

  heal();
  await time.settled(Promise.all(terms.map((term) => term.resign())));
  expect((await world.timed(next)).took).toBeLessThan(3_000);
});

describe('one 429 with a Retry-After of 32 s costs less than a crash', () => {
  const THROTTLED: Fault = { kind: 'refuse', status: 429, retryAfter: 32_000 };
  const DEFAULTS = { ttl: 15 };

  it('for a release', async () => {
    const world = new World();
    const held = await world.time.settled(world.process('a', DEFAULTS).acquire('x'));
    world.injectOnce(on('a', 'remove', 'x'), THROTTLED);
    const { took } = await world.timed(held.release());
    expect(took).toBeGreaterThan(7_000);
    expect(took).toBeLessThan(8_000);
  });

  it('for a campaign', async () => {
    const world = new World();
    const a = world.process('a', DEFAULTS);
    world.injectOnce(on('a', 'create', 'leader'), THROTTLED);
    expect((await world.timed(a.lead(a.election('leader')))).took).toBeLessThan(6_000);
  });
});
