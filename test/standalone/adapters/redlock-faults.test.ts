import { beforeEach, describe, expect, it } from 'vitest';
import { ExecutionError, Redlock, type Settings } from '../../../src/adapters/redlock/index.ts';
import { TestCluster, type TestProcess } from '../../../src/testing/index.ts';
import { pause, type Clock } from '../../../src/util/clock.ts';
import { rejection } from '../support/world/helpers.ts';

const ONCE: Settings = { retryCount: 0 };
const SETTINGS = [ONCE, {}];
const HOUR = 3_600_000;

let cluster: TestCluster;
let clock: Clock;
let old: TestProcess;

beforeEach(() => {
  cluster = new TestCluster();
  clock = cluster.process('timer').leasehold.clock;
  old = cluster.process('old');
  return () => cluster[Symbol.asyncDispose]();
});

const redlockOf = ({ leasehold }: TestProcess, settings?: Settings): Redlock =>
  new Redlock(leasehold, settings);
const forEver = (): Promise<never> => new Promise(() => undefined);

/** Classifies a result as programs do: by the class and the message of the error. */
function outcomeOf(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => 'acquired',
    (error: unknown) => {
      expect(error).toBeInstanceOf(ExecutionError);
      return String(error).includes('quorum') ? 'busy' : String(error);
    },
  );
}

/** Acquires `x`, by default in a process that knows nothing yet. Returns the outcome, and the seconds until then. */
async function call(
  settings: Settings,
  process = cluster.process('caller'),
  names = ['x'],
): Promise<[string, number]> {
  const since = clock.now();
  const outcome = await cluster.settled(
    outcomeOf(redlockOf(process, settings).acquire(names, 1_000)),
  );
  return [outcome, (clock.now() - since) / 1_000];
}

function cutOff(process: TestProcess, ms: number): TestProcess {
  process.disconnect();
  clock.schedule(ms, () => process.reconnect());
  return process;
}

const between = (min: number, max: number): unknown =>
  expect.toSatisfy((value: number) => value >= min && value <= max);

describe.each(SETTINGS)('with the settings %j, a call', (settings) => {
  const retries = settings === ONCE ? 0 : 3;

  it.each([2, 20, 55])('gets a free lock after an outage of %i s', async (seconds) => {
    await cluster.settled(redlockOf(old).using(['warm'], 1_000, () => Promise.resolve()));
    const result = await call(settings, cutOff(old, seconds * 1_000), ['x', 'y']);
    expect(result).toEqual(['acquired', between(seconds, seconds + 6)]);
  });

  it('names the cause when an outage lasts a minute beyond its retries', async () => {
    expect(await call(settings, cutOff(old, HOUR))).toEqual([
      expect.stringMatching(/Cannot acquire the lock: .*API server did not respond/),
      between(60 + retries, 70 + retries),
    ]);
  });

  it('is busy after an outage if the lock has a holder', async () => {
    await redlockOf(old).acquire(['x'], HOUR);
    const caller = cutOff(cluster.process('caller'), 20_000);
    expect(await call(settings, caller)).toEqual(['busy', between(20, 30)]);
  });

  it.each<[string, (process: TestProcess) => Promise<unknown>, string]>([
    ['acquire()', (one) => redlockOf(one).acquire(['x'], 5_000), '6s'],
    ['using()', (one) => redlockOf(one).using(['x'], 5_000, forEver), '6s'],
    ['a using() of an hour', (one) => redlockOf(one).using(['x'], HOUR, forEver), '10s'],
    ['a lock without a stated end', (one) => one.leasehold.lock('x').acquire(), '10s'],
  ])('waits for the session of a killed holder of %s', async (_, hold, after) => {
    void hold(old).catch(() => undefined);
    await cluster.advance('100ms');
    old.crash();
    await cluster.advance(after);
    expect(await call(settings)).toEqual(['acquired', between(15, 20)]);
  });

  it('waits for a killed holder also if the TTL is five minutes', async () => {
    const slow = cluster.process('slow', { ttl: '5m' });
    await redlockOf(slow).acquire(['x'], 1_000);
    slow.crash();
    await cluster.advance('2s');
    const caller = cluster.process('caller', { ttl: '5m' });
    expect(await call(settings, caller)).toEqual(['acquired', between(300, 310)]);
  });

  it.each<[string, (redlock: Redlock) => Promise<unknown>]>([
    ['using()', (redlock) => redlock.using(['x'], 1_000, () => pause(clock, 20_000))],
    [
      'extend()',
      async (redlock) => {
        let lock = await redlock.acquire(['x'], 1_000);
        for (let turn = 0; turn < 25; turn += 1) {
          await pause(clock, 800);
          lock = await lock.extend(1_000);
        }
      },
    ],
  ])('is busy without delay behind a live holder that has kept its lock by %s', async (_, hold) => {
    const holding = hold(redlockOf(old));
    for (let turn = 0; turn < 3; turn += 1) {
      await cluster.advance('2300ms');
      expect(await call(settings)).toEqual(['busy', between(retries, retries + 0.1)]);
    }
    await cluster.settled(holding);
  });

  it.each(['quit', 'kill'])(
    'is busy during a lock of an hour after a %s, and then gets it',
    async (end) => {
      const redlock = redlockOf(old);
      await redlock.acquire(['x'], HOUR);
      await cluster.advance('1m');
      if (end === 'quit') await redlock.quit();
      else old.crash();
      for (const wait of ['1m', '57m'] as const) {
        await cluster.advance(wait);
        expect(await call(settings)).toEqual(['busy', between(retries, retries + 0.1)]);
      }
      await cluster.advance('1m');
      expect(await call(settings)).toEqual(['acquired', between(0, 20)]);
    },
  );
});

it.each(['none', 'a kill', 'an outage'])(
  'of three replicas that try once, one runs and two are busy, given the fault: %s',
  async (fault) => {
    const replicas = ['a', 'b', 'c'].map((name) => cluster.process(name));
    if (fault === 'a kill') {
      void redlockOf(old).using(['x'], 5_000, forEver);
      await cluster.advance('1s');
      old.crash();
      await cluster.advance('7s');
    }
    if (fault === 'an outage') for (const replica of replicas) cutOff(replica, 20_000);
    // Processes notice the end of an outage up to 3 s apart.
    const workMs = fault === 'an outage' ? 4_000 : 1_000;
    const ticks = replicas.map((replica) =>
      outcomeOf(redlockOf(replica, ONCE).using(['x'], 5_000, () => pause(clock, workMs))),
    );
    const outcomes = await cluster.settled(Promise.all(ticks));
    expect(outcomes.toSorted()).toEqual(['acquired', 'busy', 'busy']);
  },
);

describe('the duration of a lock excludes others', () => {
  /** Returns the ms until a waiter gets `x`. */
  async function takeover(): Promise<number> {
    const since = clock.now();
    const next = redlockOf(cluster.process('next'), { retryCount: -1 });
    await cluster.settled(next.acquire(['x'], 1_000));
    return clock.now() - since;
  }

  it.each([
    [1_000, 'quit'],
    [5_000, 'quit'],
    [60_000, 'close'],
  ] as const)('for %i ms after %s(), which resolves at once', async (duration, method) => {
    const redlock = redlockOf(old);
    await redlock.acquire(['x'], duration);
    await (method === 'quit' ? redlock.quit() : old.leasehold.close());
    expect(await takeover()).toEqual(between(duration, duration + 2_000));
  });

  it('after quit(), and the work can still call release()', async () => {
    const lock = await redlockOf(old).acquire(['x'], 5_000);
    await lock.redlock.quit();
    await cluster.advance('2s');
    await lock.release();
    expect(await takeover()).toBeGreaterThanOrEqual(3_000);
    expect(String(await rejection(lock.release()))).toMatch(/expired or was lost/);
  });

  it.each(['another process', 'its own process'])(
    'from the grant, if the call has waited behind %s',
    async (rival) => {
      const first = rival === 'its own process' ? old : cluster.process('first');
      const held = await redlockOf(first).acquire(['x'], 60_000);
      const waiting = redlockOf(old, { retryCount: -1 }).acquire(['x'], 60_000);
      await cluster.advance('40s');
      await held.release();
      await cluster.settled(waiting);
      await cluster.advance('2s');
      old.crash();
      expect(await takeover()).toEqual(between(58_000, 66_000));
    },
  );

  it('after concurrent extensions, of which the last counts', async () => {
    const lock = await redlockOf(old).acquire(['x'], 5_000);
    await cluster.settled(Promise.all([lock.extend(600_000), lock.extend(60_000)]));
    old.crash();
    expect(await takeover()).toEqual(between(60_000, 66_000));
  });

  it('from the end of an extension that has waited for the API server', async () => {
    const lock = await redlockOf(old).acquire(['x'], 5_000);
    cutOff(old, 7_000);
    await cluster.settled(lock.extend(60_000));
    old.crash();
    expect(await takeover()).toBeGreaterThanOrEqual(60_000);
  });
});

it('extend() fails if the session is lost before the new end is stored', async () => {
  const lock = await redlockOf(old).acquire(['x'], 5_000);
  old.disconnect();
  expect(await cluster.settled(rejection(lock.extend(60_000)))).toBeInstanceOf(ExecutionError);
  expect(lock.expiration).toBe(0);
});

it("a caller's own metadata never shortens its lock-delay", async () => {
  const metadata = { expires: '2000-01-01T00:00:00Z', delay: 1 };
  await old.leasehold.lock('x', { lockDelay: '60s' }).acquire({ metadata });
  old.crash();
  const since = clock.now();
  await cluster.settled(cluster.process('next').leasehold.lock('x').acquire());
  expect(clock.now() - since).toBeGreaterThanOrEqual(75_000);
});
