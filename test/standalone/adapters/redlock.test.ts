import { beforeEach, describe, expect, it, vi } from 'vitest';
import type { Leasehold } from '../../../src/index.ts';
import {
  ExecutionError,
  Redlock,
  ResourceLockedError,
  type Lock,
  type RedlockAbortSignal,
  type Settings,
} from '../../../src/adapters/redlock/index.ts';
import { TestCluster, type TestProcess } from '../../../src/testing/index.ts';
import { rejection } from '../support/world/helpers.ts';

const ONCE: Settings = { retryCount: 0 };

interface Program {
  readonly process: TestProcess;
  readonly redlock: Redlock;
  /** The errors that the Redlock instance has emitted. */
  readonly errors: readonly Error[];
}

let cluster: TestCluster;
let a: Program;
let b: Program;

beforeEach(() => {
  cluster = new TestCluster();
  a = program('a');
  b = program('b');
  return () => cluster[Symbol.asyncDispose]();
});

function program(name: string, settings?: Settings): Program {
  const process = cluster.process(name);
  const redlock = new Redlock(process.leasehold, settings);
  const errors: Error[] = [];
  redlock.on('error', (error: Error) => errors.push(error));
  return { process, redlock, errors };
}

const now = (): number => b.process.leasehold.clock.now();

async function isFree({ redlock }: Program, resource: string): Promise<boolean> {
  const lock = await redlock.acquire([resource], 1_000, ONCE).catch(() => undefined);
  await lock?.release();
  return lock !== undefined;
}

describe('a lock from acquire()', () => {
  it('is released when its duration ends, and its holder sees it as expired', async () => {
    const lock = await a.redlock.acquire(['x', 'y'], 5_000);
    const early = b.process.leasehold.clock.wall() + 5_000 - lock.expiration;
    expect(early).toBe(52);
    await cluster.advance(4_990);
    expect(await isFree(b, 'x')).toBe(false);
    await cluster.advance(10);
    expect(cluster.holders('x')).toEqual([]);
    expect(await isFree(b, 'y')).toBe(true);
    expect(lock.expiration).toBe(0);
    expect(await rejection(lock.extend(5_000))).toBeInstanceOf(ExecutionError);
    expect(await rejection(lock.release())).toBeInstanceOf(ExecutionError);
  });

  it('stays held after extend(), and can still be released through the original Lock object', async () => {
    const first = await a.redlock.acquire(['x'], 5_000);
    let lock = first;
    for (let turn = 0; turn < 10; turn += 1) {
      await cluster.advance(4_000);
      lock = await cluster.settled(lock.extend(5_000));
    }
    expect(lock.value).toBe(first.value);
    expect(await isFree(b, 'x')).toBe(false);
    expect(String(await rejection(first.extend(5_000)))).toMatch(/already-expired/);
    const { attempts } = await first.release();
    expect(await attempts[0]).toMatchObject({ votesFor: new Set([a.process.leasehold]) });
    expect(cluster.holders('x')).toEqual([]);
    expect(await rejection(lock.release())).toBeInstanceOf(ExecutionError);
  });

  it.each([
    [3_000, 15_000],
    [60_000, 65_000],
    [Number.MAX_SAFE_INTEGER, 3_615_000],
  ])('of %i ms is free %i ms after its process dies', async (duration, expected) => {
    await a.redlock.acquire(['x'], duration);
    a.process.crash();
    const since = now();
    let lock: Lock | undefined;
    while (!lock) {
      lock = await cluster.settled(b.redlock.acquire(['x'], 1_000).catch(() => undefined));
    }
    expect(now() - since).toBeGreaterThanOrEqual(expected);
    expect(now() - since).toBeLessThan(expected + 9_000);
  });

  it.each([
    ['another process', '200ms'],
    ['another process', '20s'],
    ['another process', '5m'],
    ['its own process', '200ms'],
    ['its own process', '20s'],
  ] as const)(
    'excludes %s for all of a longer extension, if an outage of %s follows',
    async (rival, outage) => {
      const lock = await a.redlock.acquire(['x'], 5_000);
      const takenAt = (rival === 'another process' ? b : a).redlock.using(
        ['x'],
        1_000,
        { retryCount: -1 },
        () => Promise.resolve(now()),
      );
      await cluster.advance('1s');
      await cluster.settled(lock.extend(60_000));
      const extendedAt = now();
      a.process.disconnect();
      await cluster.advance(outage);
      a.process.reconnect();
      expect((await cluster.settled(takenAt)) - extendedAt).toBeGreaterThanOrEqual(60_000);
    },
  );

  it('passes on at once at its release', async () => {
    const lock = await a.redlock.acquire(['x'], 600_000);
    await lock.release();
    expect(await isFree(b, 'x')).toBe(true);
  });

  it.each(['disconnect', 'pause'] as const)(
    'expires before another process can acquire it, given the holder fault "%s"',
    async (fault) => {
      const lock = await a.redlock.acquire(['x'], 300_000);
      await cluster.advance('60s');
      const { clock } = b.process.leasehold;
      const promised = lock.expiration;
      expect(promised).toBeGreaterThan(clock.wall());
      a.process[fault]();
      await cluster.settled(b.redlock.acquire(['x'], 600_000, { retryCount: -1 }));
      expect(promised).toBeLessThan(clock.wall());
      expect(lock.expiration).toBe(0);
      expect(await rejection(lock.extend(1_000))).toBeInstanceOf(ExecutionError);
      expect(a.errors).toMatchObject([{ code: 'LOST' }]);
      expect(cluster.holders('x')).toEqual(['b']);
    },
  );

  it('given a session TTL of three times the lock duration, stays valid for the whole duration in an API outage', async () => {
    const process = cluster.process('slow', { ttl: '30s' });
    const { leasehold } = process;
    const redlock = new Redlock(leasehold, { driftFactor: 0 });
    await redlock.acquire(['heartbeat'], 60_000);
    // Advance to just before the session's next renewal at 10 s. This is the worst moment for an outage to begin.
    await cluster.advance('9900ms');
    const lock = await redlock.acquire(['x'], 10_000);
    process.disconnect();
    const end = lock.expiration;
    expect(end).toBe(Math.floor(leasehold.clock.wall()) + 9_998);
    await cluster.advance('9900ms');
    expect(lock.expiration).toBe(end);
  });

  it('has no expiration after quit(), and further calls name the closed client', async () => {
    const lock = await a.redlock.acquire(['x'], 5_000);
    await a.redlock.quit();
    expect(lock.expiration).toBe(0);
    expect(a.errors).toMatchObject([{ code: 'CLOSED' }]);
    const error = await cluster.settled(rejection(a.redlock.acquire(['x'], 5_000)));
    expect(error).toMatchObject({ name: 'ExecutionError', cause: { code: 'CLOSED' } });
    expect(String(error)).toMatch(/Cannot acquire the lock: .*closed/);
  });
});

describe('waiting in acquire()', () => {
  it("fails after the total time of redlock's retries, with a ResourceLockedError as the cause", async () => {
    await a.redlock.acquire(['x'], 60_000);
    const waiting = rejection(b.redlock.acquire(['w', 'x'], 1_000));
    await cluster.advance(2_990);
    expect(b.errors).toEqual([]);
    await cluster.advance(20);
    const error = (await waiting) as ExecutionError;
    expect(error).toBeInstanceOf(ExecutionError);
    expect(error.cause).toBeInstanceOf(ResourceLockedError);
    expect(b.errors).toEqual([error.cause]);
    const [stats] = await Promise.all(error.attempts);
    expect([...(stats?.votesAgainst.values() ?? [])]).toEqual([error.cause]);
    expect(cluster.holders('w')).toEqual([]);
  });

  it('reports TIMEOUT rather than a locked resource if the API server is unreachable', async () => {
    a.process.disconnect();
    await cluster.settled(rejection(a.redlock.acquire(['x'], 1_000, { retryCount: 100 })));
    expect(a.errors).toMatchObject([{ code: 'TIMEOUT' }]);
  });

  it.each([
    [{ retryCount: 0 }, 0],
    [{ retryCount: 1, retryDelay: 10 }, 1_000],
    [{ retryCount: 5, retryDelay: 1_000, retryJitter: 0 }, 5_000],
  ])('with the settings %j gives up on a held lock after %i ms', async (settings, expected) => {
    const { process, redlock } = program('c', settings);
    await a.redlock.acquire(['x'], 60_000);
    const { clock } = process.leasehold;
    const since = clock.now();
    await cluster.settled(rejection(redlock.acquire(['x'], 1_000)));
    expect(clock.now() - since).toBeGreaterThanOrEqual(expected);
    expect(clock.now() - since).toBeLessThan(expected + 20);
  });

  it.each([-1, Infinity, Number.MAX_SAFE_INTEGER])(
    'has no time limit with retryCount %d',
    async (retryCount) => {
      await a.redlock.acquire(['x'], 300_000);
      const lock = await cluster.settled(b.redlock.acquire(['x'], 1_000, { retryCount }));
      expect(lock.expiration).toBeGreaterThan(0);
    },
  );
});

describe('using()', () => {
  it("holds the lock beyond the duration, and returns the routine's result", async () => {
    const end = Promise.withResolvers<string>();
    const running = a.redlock.using(['x'], 1_000, async (signal, { lock }) => {
      const result = await end.promise;
      expect(signal.aborted).toBe(false);
      const { clock } = a.process.leasehold;
      expect(lock.expiration).toBeGreaterThan(clock.wall());
      expect((await lock.extend(1_000)).expiration).toBeGreaterThan(clock.wall());
      return result;
    });
    await cluster.advance('60s');
    expect(await isFree(b, 'x')).toBe(false);
    end.resolve('done');
    expect(await running).toBe('done');
    expect(cluster.holders('x')).toEqual([]);
  });

  it('on losing the lock, aborts the signal and rejects before another process can acquire the lock', async () => {
    const seen = Promise.withResolvers<RedlockAbortSignal>();
    const running = rejection(
      a.redlock.using(['x'], 60_000, ONCE, async (signal) => {
        await new Promise((resolve) => signal.addEventListener('abort', resolve));
        expect(cluster.holders('x')).toEqual(['a']);
        seen.resolve(signal);
      }),
    );
    await cluster.advance(0);
    a.process.disconnect();
    const next = b.redlock.acquire(['x'], 1_000, { retryCount: -1 });
    const { error } = await cluster.settled(seen.promise);
    expect(error).toMatchObject({ name: 'ExecutionError', cause: { code: 'LOST' } });
    expect(await running).toBe(error);
    expect(a.errors).toEqual([error?.cause]);
    await cluster.settled(next);
  });

  it('on client close, keeps the lock until the routine has ended', async () => {
    const end = Promise.withResolvers<undefined>();
    const aborted = vi.fn();
    const running = a.redlock.using(['x'], 1_000, async (signal) => {
      signal.addEventListener('abort', aborted);
      await end.promise;
    });
    await cluster.advance(0);
    const closing = a.redlock.quit();
    await cluster.advance('5s');
    expect(aborted).toHaveBeenCalledOnce();
    expect(cluster.holders('x')).toEqual(['a']);
    end.resolve(undefined);
    await Promise.all([running, closing]);
    expect(cluster.holders('x')).toEqual([]);
  });

  it("rethrows the routine's error, and releases the lock", async () => {
    const { redlock } = a;
    const mistake = new Error('a mistake');
    const thrown = redlock.using(['x'], 1_000, () => {
      throw mistake;
    });
    expect(await rejection(thrown)).toBe(mistake);
    expect(cluster.holders('x')).toEqual([]);
  });

  it('aborts the signal before the release if the routine throws, and emits no error', async () => {
    const mistake = new Error('a mistake');
    const aborted = vi.fn();
    const thrown = a.redlock.using(['x', 'y'], 1_000, (signal) => {
      signal.addEventListener('abort', () => {
        aborted(cluster.holders('y'), signal.error?.cause);
      });
      return Promise.reject(mistake);
    });
    expect(await rejection(thrown)).toBe(mistake);
    expect(aborted).toHaveBeenCalledExactlyOnceWith(['a'], mistake);
    expect(a.errors).toEqual([]);
  });

  it.each([
    ['a loss', 'ExecutionError', () => a.process.disconnect()],
    ['quit()', 'RangeError', () => void a.redlock.quit()],
  ])('if the routine throws a RangeError after %s, rejects with %s', async (_, name, end) => {
    const thrown = rejection(
      a.redlock.using(['x'], 1_000, async (signal) => {
        await new Promise((resolve) => signal.addEventListener('abort', resolve));
        throw new RangeError('stopped');
      }),
    );
    await cluster.advance(0);
    end();
    expect(await cluster.settled(thrown)).toMatchObject({ name });
  });

  it('allows a routine to call using() for the same lock without awaiting the result', async () => {
    const { redlock } = a;
    const next = await redlock.using(['x'], 1_000, async () => {
      const later = redlock.using(['x'], 1_000, () => Promise.resolve('later'));
      return Promise.resolve({ later });
    });
    expect(await next.later).toBe('later');
  });
});

it('Redlock rejects an invalid duration, an empty resource list and a Redis client', async () => {
  const { redlock } = a;
  expect(String(await rejection(redlock.acquire(['x'], 0.5)))).toMatch(/must be an integer/);
  expect(String(await rejection(redlock.acquire(['x'], 0)))).toMatch(/must be positive/);
  expect(await rejection(redlock.acquire([], 1_000))).toMatchObject({ code: 'INVALID_ARGUMENT' });
  expect(() => new Redlock([] as unknown as Leasehold)).toThrow(/await connect\(\)/);
});
