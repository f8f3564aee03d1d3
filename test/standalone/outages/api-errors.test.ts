import { describe, expect, it } from 'vitest';
import type { WaitOptions } from '../../../src/primitives/state/deadline.ts';
import type { Fault, SentRequest } from '../sim/world/network.ts';
import type { VirtualProcess } from '../sim/world/process.ts';
import { FORBIDDEN, MINUTE, guardDenial, on, rejection, sleep } from '../support/world/helpers.ts';
import { locked } from '../support/world/locked.ts';
import { World } from '../support/world/world.ts';

const UNAUTHORIZED: Fault = { kind: 'refuse', status: 401, reason: 'Unauthorized' };
const UNAVAILABLE: Fault = { kind: 'fail', status: 503, done: false };

type Calls = Record<string, (process: VirtualProcess) => Promise<unknown>>;

/** The calls that are meant to run for ever. Each promise resolves when the work first starts. */
const ENDLESS: Calls = {
  'running election': (process) =>
    new Promise((resolve, reject) => {
      process.election('x').run(resolve).catch(reject);
    }),
  job: (process) =>
    new Promise((resolve, reject) => {
      process.schedules.job('x', { every: '1s', atMost: '1s' }).run(resolve).catch(reject);
    }),
  shards: (process) =>
    new Promise((resolve, reject) => {
      process.shards.shards('x', { count: 1 }).run(resolve).catch(reject);
    }),
};

/** Every kind of call that waits for the API server. Each resolves once it has succeeded. */
const WAITS: Calls = {
  ...ENDLESS,
  mutex: (process) => process.lock('x').acquire(),
  'read-write lock': (process) => process.lock('x', { mode: 'shared' }).acquire(),
  semaphore: (process) => process.locks.semaphore('x', 3).acquire(),
  'several locks': (process) => process.locks.lockAll(['x', 'y']).acquire(),
  election: (process) => process.election('x').acquire(),
  'observed election': (process) => process.election('x').observe().next(),
  group: (process) => process.groups.group('x').join(),
  'observed group': (process) => process.groups.group('x').observe().next(),
  latch: (process) => process.shared.latch('open', { count: 1 }).wait(),
  'count-down': (process) => process.shared.latch('x', { count: 1 }).countDown(),
  barrier: (process) => process.shared.barrier('x', { parties: 1 }).arrive(),
  counter: (process) => process.shared.counter('x').add(1),
};

it('a new process waits while a restarted API server is still loading its permissions', async () => {
  const { world, time } = new World();
  const [server] = world.controlPlane.servers;
  if (!server) throw new RangeError('there is no API server');
  server.forbids = true;
  const acquired = world.process('a').acquire('x');
  await time.advance(MINUTE);
  server.forbids = false;
  await time.settled(acquired, 5_000);
});

it('a new process retries a 403 from a just-restarted API server, even if a second API server is ready', async () => {
  const { world, time, a } = new World();
  await time.settled(a.shared.counter('x').get());
  // Only the first two CREATEs reach the restarted API server and get a 403. The readiness check and all reads succeed,
  // as if they went to the second API server.
  for (const _ of [1, 2]) world.injectOnce(on('a', 'create'), FORBIDDEN);
  await time.settled(a.acquire('x'), 1_000);
});

/**
 * Creates a simulated cluster in which process `a` has already made successful requests. The process then treats a
 * later 403 as temporary.
 */
async function warmedUp(): Promise<World> {
  const { world, time, a } = new World();
  await time.settled(a.shared.latch('open', { count: 1 }).countDown());
  return world;
}

/** Makes the API server respond to all further requests of process `a` with `fault`. */
async function rejectingWith(fault: Fault) {
  const { world, a } = await warmedUp();
  const stop = world.inject(({ process }) => (process === 'a' ? fault : undefined));
  return { world, a, stop };
}

describe.each(Object.entries(WAITS).filter(([name]) => !(name in ENDLESS)))(
  'a single call: %s',
  { tags: 'long' },
  (_, begin) => {
    it('fails with FORBIDDEN if a permission stays revoked for minutes', async () => {
      const { world, a } = await rejectingWith(FORBIDDEN);
      const startedAt = world.time.now;
      const error = await world.time.settled(rejection(begin(a)), 6 * MINUTE);
      expect(error).toMatchObject({ code: 'FORBIDDEN' });
      expect(world.time.now - startedAt).toBeGreaterThan(4 * MINUTE);
    });
  },
);

describe.each(Object.entries(ENDLESS))(
  'a call that runs for ever: %s',
  { tags: 'long' },
  (_, begin) => {
    it.each([
      ['a revoked permission', FORBIDDEN, 'not permitted for now'],
      [
        'a webhook',
        { ...FORBIDDEN, message: 'admission webhook "rules" denied the request' },
        'webhook rules',
      ],
      [
        'a policy',
        {
          ...FORBIDDEN,
          status: 422,
          message: "ValidatingAdmissionPolicy 'owner' with binding 'b' denied request: no label",
        },
        'LEASEHOLD_LABELS',
      ],
      ['a quota', { ...FORBIDDEN, message: 'exceeded quota: objects' }, 'ResourceQuota objects'],
    ] as const)(
      'reports rejections by %s, backs off, and goes on when they end',
      async (__, fault, cause) => {
        const { world, a } = await warmedUp();
        const isWrite = ({ verb }: SentRequest) => verb !== 'get' && verb !== 'watch';
        const stop = world.injectEach(isWrite, fault);
        const started = begin(a);
        await world.time.advance(20 * MINUTE);
        const reports = a.eventsOf('api-trouble').filter(({ isRejection }) => isRejection);
        expect(reports[0]?.error).toContain(cause);
        expect(reports.length).toBeLessThan(6);
        expect((await world.sentWithin(MINUTE)).filter(isWrite).length).toBeLessThan(61);
        stop();
        await world.time.settled(started, MINUTE);
      },
    );
  },
);

describe.each(Object.entries(WAITS))('a waiting call: %s', (_, begin) => {
  it(
    'survives an API server restart during which all requests are denied',
    { tags: 'long' },
    async () => {
      const { world, a, stop } = await rejectingWith(FORBIDDEN);
      const waiting = begin(a);
      await world.time.advance(2 * MINUTE);
      const reported = a.eventsOf('api-trouble');
      expect(reported[0]?.error).toContain('not permitted for now');
      expect(reported.length).toBeLessThan(5);
      stop();
      await world.time.settled(waiting, 20_000);
    },
  );

  it('fails immediately if it never had the permission', async () => {
    const { world, time } = new World();
    world.inject(() => FORBIDDEN);
    const error = await time.settled(rejection(begin(world.process('a'))), 1_000);
    expect(error).toMatchObject({ code: 'FORBIDDEN' });
  });

  it.each([
    ['that rejects the credentials', UNAUTHORIZED, '401'],
    ['that is unavailable', UNAVAILABLE, '503'],
  ])(
    'emits an api-trouble event within seconds when it calls an API server %s',
    { tags: 'long' },
    async (__, fault, status) => {
      const { world, a, stop } = await rejectingWith(fault);
      const waiting = begin(a);
      await world.time.advance(3_000);
      const reported = a.eventsOf('api-trouble');
      expect(reported[0]?.error).toContain(status);
      await world.time.advance(MINUTE);
      expect(a.eventsOf('api-trouble').length).toBeLessThan(5);
      await world.time.advance(10 * MINUTE);
      expect(a.eventsOf('api-trouble').length).toBeGreaterThan(reported.length);
      stop();
      await world.time.settled(waiting, 20_000);
    },
  );
});

describe('an API error', () => {
  it('is reported once for each distinct status code, not on each retry', async () => {
    const { world, a, stop } = await rejectingWith(UNAVAILABLE);
    const adding = a.shared.counter('x').add(1);
    await world.time.advance(10_000);
    stop();
    const faults = [FORBIDDEN, UNAUTHORIZED, UNAVAILABLE];
    let requests = 0;
    const stopAll = world.inject(({ process, name }) => {
      if (name !== 'x') return undefined;
      requests += 1;
      return process === 'a' ? faults[requests % faults.length] : undefined;
    });
    await world.time.advance(MINUTE);
    const reported = a.eventsOf('api-trouble').map(({ error }) => /503|401|403/.exec(error)?.[0]);
    expect(reported.sort()).toEqual(['401', '403', '503']);
    stopAll();
    await world.time.settled(adding, 5_000);
  });

  it('is reported again at the end of a job run, even if it was reported at the start of that run', async () => {
    const { world, time, a } = new World();
    let began = false;
    const job = a.schedules.job('report', { every: '1m', atMost: '50s' });
    void job.run(async () => {
      began = true;
      await sleep(world, 20_000);
    });
    await time.advance(1_000);
    world.injectOnce(on('a', 'replace', 'report'), UNAVAILABLE);
    await time.runUntil(() => began, MINUTE);
    await time.advance(10_000);
    expect(a.eventsOf('api-trouble')).toMatchObject([{ lease: 'report' }]);
    world.inject((request) => (on('a', 'replace', 'report')(request) ? UNAVAILABLE : undefined));
    await time.advance(15_000);
    expect(a.eventsOf('api-trouble')).toHaveLength(2);
  });
});

describe('a call that is already waiting when the credentials expire', () => {
  const behind: Record<string, (process: VirtualProcess) => Promise<unknown>> = {
    lock: (process) => process.lock('x').acquire(),
    election: (process) => process.election('led').acquire(),
    'observed election': async (process) => {
      const observed = process.election('led').observe();
      await observed.next();
      return observed.next();
    },
    latch: (process) => process.shared.latch('closed', { count: 1 }).wait(),
    barrier: (process) => process.shared.barrier('phase', { parties: 2 }).arrive(),
  };

  it.each(Object.entries(behind))(
    'emits an api-trouble event with the 401 within seconds: %s',
    async (_, wait) => {
      const { world, time, a, b } = new World();
      await time.settled(b.lock('x').acquire());
      await time.settled(b.election('led').acquire());
      wait(a).catch(() => undefined);
      await time.advance(30_000);
      expect(a.eventsOf('api-trouble')).toEqual([]);
      world.inject(({ process }) => (process === 'a' ? UNAUTHORIZED : undefined));
      for (const watch of a.requests.watches) watch.cut();
      await time.advance(6_000);
      expect(a.eventsOf('api-trouble')[0]?.error).toContain('401');
    },
  );
});

describe('a 403 response', () => {
  it('does not stop a job if it occurs only intermittently', async () => {
    const { world, time, a } = new World();
    let runs = 0;
    const job = a.schedules.job('report', { every: '10s', atMost: '5s' });
    job.run(() => void (runs += 1)).catch((error: unknown) => world.fail(error));
    await time.advance(30_000);
    let deniedAt = 0;
    world.inject((request) => {
      const isDenied = on('a', 'replace', 'report')(request) && time.now > deniedAt + 25_000;
      if (isDenied) deniedAt = time.now;
      return isDenied ? FORBIDDEN : undefined;
    });
    await time.advance(10 * MINUTE);
    expect(runs).toBeGreaterThan(60);
  });

  it('does not repeat a finished run of a job if it rejects the write of the outcome', async () => {
    const { world, time, a } = new World();
    const ticks: number[] = [];
    const denial = { ...FORBIDDEN, message: 'admission webhook "rules" denied the request' };
    const job = a.schedules.job('report', {
      every: '1m',
      atMost: '30s',
      retries: 2,
      backoff: '1s',
    });
    job
      .run(({ tick }) => {
        ticks.push(tick.getTime());
        world.injectOnce(on('a', 'replace', 'report'), denial);
      })
      .catch((error: unknown) => world.fail(error));
    await time.advance(3.5 * MINUTE);
    expect(ticks).toEqual([...new Set(ticks)]);
    expect(a.eventsOf('run-ended').map(({ confirmed }) => confirmed)).toEqual(
      ticks.map(() => true),
    );
    expect(ticks.length).toBeGreaterThan(2);
  });

  it('fails the call immediately for a verb that was never allowed, even if other verbs were allowed', async () => {
    const { world, a } = await warmedUp();
    world.inject((request) => (on('a', 'patch')(request) ? FORBIDDEN : undefined));
    await world.time.settled(world.process('b').acquire('x'));
    const error = await world.time.settled(rejection(a.lock('x').acquire()), 1_000);
    expect(error).toMatchObject({ code: 'FORBIDDEN' });
  });

  it.each([
    'leasehold-guard/force: not yours',
    'exceeded quota: leases',
    'admission webhook "labels" denied the request: no label',
  ])('fails the call immediately if admission control sent the response: %s', async (message) => {
    const { world, a } = await rejectingWith({ ...FORBIDDEN, message });
    const error = await world.time.settled(rejection(a.shared.counter('x').add(1)), 1_000);
    expect(error).toMatchObject({ code: 'FORBIDDEN' });
    expect((error as Error).message).toMatch(/: (rejected by|an admission policy of)/);
    expect((error as Error).message).not.toContain('not permitted');
  });
});

describe('the error of a call that gives up', () => {
  const calls: Record<string, (process: VirtualProcess, how: WaitOptions) => Promise<unknown>> = {
    lock: (process, how) => process.lock('x').acquire(how),
    'several locks': (process, how) => process.locks.lockAll(['x', 'y']).acquire(how),
    semaphore: (process, how) => process.locks.semaphore('x', 3).acquire(how),
    counter: (process, how) => process.shared.counter('x').add(1, how),
    latch: (process, how) => process.shared.latch('x', { count: 1 }).wait(how),
    barrier: (process, how) => process.shared.barrier('x', { parties: 1 }).arrive(how),
  };

  /** The codes of an error and of its chain of causes. */
  function codes(error: unknown): unknown[] {
    if (!(error instanceof Error)) return [];
    return [(error as { code?: unknown }).code, ...codes(error.cause)];
  }

  it.each(Object.entries(calls))('has the last API error as a cause: %s', async (_, call) => {
    for (const [fault, code] of [
      [FORBIDDEN, 'FORBIDDEN'],
      [UNAUTHORIZED, 'UNAUTHORIZED'],
      [UNAVAILABLE, 'API_UNREACHABLE'],
    ] as const) {
      const { world, a } = await rejectingWith(fault);
      const error = await world.time.settled(rejection(call(a, { timeout: '10s' })), 16_000);
      expect(codes(error)).toContain('TIMEOUT');
      expect(codes(error)).toContain(code);
    }
  });

  it.each<[string, (process: VirtualProcess, how: WaitOptions) => Promise<unknown>]>([
    ['another process holds the lock', (process, how) => process.lock('x').acquire(how)],
    ['the latch is closed', (process, how) => process.shared.latch('y', { count: 1 }).wait(how)],
  ])(
    'does not mention an earlier, resolved API error if the call times out because %s',
    async (_, wait) => {
      const { world, a } = await warmedUp();
      await world.time.settled(world.process('b').acquire('x'));
      const stop = world.inject(({ process }) => (process === 'a' ? UNAVAILABLE : undefined));
      const waiting = rejection(wait(a, { timeout: '10s' }));
      await world.time.advance(2_000);
      expect(a.eventsOf('api-trouble')).not.toEqual([]);
      stop();
      const error = await world.time.settled(waiting);
      expect(codes(error)).toEqual(['TIMEOUT']);
    },
  );

  it('is FORBIDDEN for tryAcquire(), which does not retry a 403', async () => {
    const { world, a } = await rejectingWith(FORBIDDEN);
    const error = await world.time.settled(rejection(a.lock('x').tryAcquire()), 1_000);
    expect(error).toMatchObject({ code: 'FORBIDDEN' });
    expect((error as Error).message).toContain('not permitted for now');
  });
});

describe('a write that the guard policy denies temporarily', () => {
  it('is retried at most once per second by a lock waiter', async () => {
    const { world, time, a, b } = await locked();
    a.crash();
    const isSettling = ({ process, verb, name }: SentRequest): boolean =>
      process === 'b' && name === 'x' && (verb === 'replace' || verb === 'remove');
    let until: number | undefined;
    world.inject((request) => {
      if (!isSettling(request)) return undefined;
      until ??= time.now + 20_000;
      return time.now < until ? guardDenial('settle') : undefined;
    });
    await time.settled(b.acquire('x'), 60_000);
    const asked = world.requests.filter(isSettling).map(({ at }) => at);
    const pauses = asked.slice(1).map((at, index) => at - (asked[index] ?? 0));
    expect(Math.min(...pauses)).toBeGreaterThanOrEqual(1_000);
    expect(b.eventsOf('api-trouble')).toHaveLength(1);
  });
});
