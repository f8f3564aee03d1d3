import { describe, expect, it } from 'vitest';
import { untilAborted } from '../../../src/util/abort.ts';
import type { JobOptions } from '../../../src/primitives/schedule/options.ts';
import { failure } from '../support/diagnostics.ts';
import { type JobRunners, UNTIL_FIRST_MS } from '../support/world/job-runners.ts';
import { MINUTE, rejection, sleep } from '../support/world/helpers.ts';
import { SupervisedWorld } from '../support/world/supervised.ts';
import { World } from '../support/world/world.ts';

const HOURLY: JobOptions = { cron: '17 * * * *', atMost: '10m', retries: 2, backoff: '10s' };
const TICK = '00:17:00';

/**
 * Sets up a job whose first `times` runs throw an error. The returned `tries` array receives the `tryNumber` of every
 * run.
 */
function failing(times: number) {
  const { crew } = new World();
  const tries: number[] = [];
  crew.work = (_, run) => {
    tries.push(run.tryNumber);
    if (tries.length <= times) throw new Error('no paper');
  };
  return { crew, tries, world: crew.world };
}

describe('a failed job run', () => {
  it('is retried with exponential backoff, the same tick and a higher fencing token', async () => {
    const { crew, tries } = failing(2);
    for (const name of ['a', 'b', 'c']) crew.start(name, HOURLY);
    expect(await crew.ticksAfter(UNTIL_FIRST_MS + 5 * MINUTE)).toEqual([TICK, TICK, TICK]);
    expect(tries).toEqual([1, 2, 3]);
    const [first, second, third] = crew.done;
    expect((second?.at ?? 0) - (first?.at ?? 0)).toBeGreaterThanOrEqual(10_000);
    expect((second?.at ?? 0) - (first?.at ?? 0)).toBeLessThan(10_500);
    expect((third?.at ?? 0) - (second?.at ?? 0)).toBeGreaterThanOrEqual(20_000);
    expect(second?.fence).toBeGreaterThan(first?.fence ?? 0n);
    expect(third?.fence).toBeGreaterThan(second?.fence ?? 0n);
    expect(crew.annotation('last')).toMatchObject({ outcome: 'done', tryNumber: 3 });
    expect(crew.annotation('earlier')).toMatchObject({
      runs: [{ outcome: 'failed', tryNumber: 2 }, { outcome: 'failed' }],
    });
  });

  it('is retried no more often than the `retries` option allows', async () => {
    const { crew, tries, world } = failing(99);
    for (const name of ['a', 'b']) crew.start(name, HOURLY);
    await world.time.advance(UNTIL_FIRST_MS + 20 * MINUTE);
    expect(tries).toEqual([1, 2, 3]);
  });

  it('is not retried once the next tick is due or atMost has passed', async () => {
    for (const options of [
      { every: '1m', atMost: '10m', retries: 9, backoff: '40s' },
      { every: '1h', atMost: '1m', retries: 9, backoff: '40s' },
    ] as const) {
      const { crew, tries, world } = failing(99);
      crew.start('a', options);
      const first = options.every === '1m' ? UNTIL_FIRST_MS : 44 * MINUTE - 40_000;
      await world.time.advance(first + MINUTE - 1_000);
      expect(tries).toEqual([1, 2]);
    }
  });

  it('gives a retry only the remainder of atMost, counted from the first try', async () => {
    const { time, crew } = new World();
    const signalled: number[] = [];
    crew.work = async (_, run) => {
      if (run.tryNumber === 1) throw new Error('no paper');
      await untilAborted(run.signal);
      signalled.push(time.now);
    };
    crew.start('a', { ...HOURLY, atMost: '1m' });
    expect(await crew.ticksAfter(UNTIL_FIRST_MS + 3 * MINUTE)).toEqual([TICK, TICK]);
    const took = (signalled[0] ?? 0) - (crew.done[0]?.at ?? 0);
    expect(Math.abs(took - MINUTE)).toBeLessThan(200);
    expect(crew.annotation('last')).toMatchObject({ outcome: 'timed-out' });
  });

  it('is not retried if the failing process has retries: 0, even if other processes allow retries', async () => {
    const { crew, tries, world } = failing(99);
    crew.start('old', { ...HOURLY, retries: 0 });
    await world.time.advance(UNTIL_FIRST_MS + 1_000);
    expect(crew.annotation('last')).not.toHaveProperty('retries');
    crew.start('new', HOURLY);
    await world.time.advance(10 * MINUTE);
    expect(tries).toEqual([1]);
  });

  it('causes no excessive polling by processes whose clocks are wrong', async () => {
    const { crew, tries, world } = failing(1);
    for (const [index, rate] of [0.9, 1, 1.1].entries()) {
      const how = { rate, skew: (index - 1) * 7 * MINUTE + 400 };
      crew.start(`p${index}`, { every: '1m', atMost: '30s', retries: 2, backoff: '1s' }, how);
    }
    await world.time.advance(UNTIL_FIRST_MS - 10_000);
    const before = world.requests.length;
    await world.time.advance(MINUTE);
    expect(tries).toEqual([1, 2]);
    expect(world.requestsOn('report', before).length).toBeLessThan(20);
  });

  it('is retried by another process if the first process closed its client during the run', async () => {
    const { time, crew } = new World();
    crew.work = async (by, run) => {
      if (by !== 'a') return;
      await untilAborted(run.signal);
    };
    const a = crew.start('a', HOURLY);
    await time.advance(UNTIL_FIRST_MS + 1_000);
    crew.start('b', HOURLY);
    await time.settled(a.close());
    await time.advance(MINUTE);
    expect(crew.done.map(({ by, tick }) => `${by} ${tick}`)).toEqual([`a ${TICK}`, `b ${TICK}`]);
  });

  it.each(['lose-answer', 'lose-request'] as const)(
    'is retried exactly once despite a network fault: %s',
    async (kind) => {
      const { crew, tries, world } = failing(1);
      for (const name of ['a', 'b']) crew.start(name, HOURLY);
      await world.time.advance(UNTIL_FIRST_MS + 1_000);
      const isTry = ({ verb, name }: { verb: string; name: string }): boolean =>
        verb === 'replace' && name === 'report';
      world.injectOnce(isTry, { kind, after: 1_000 });
      await world.time.advance(5 * MINUTE);
      expect(tries).toEqual([1, 2]);
    },
  );
});

describe('a job run whose process dies', () => {
  const stuck = (crew: JobRunners): void => {
    crew.work = async (by) => {
      if (by === 'a') await sleep(crew.world, 5 * MINUTE);
    };
  };

  it('is retried by another process within two TTLs', async () => {
    const { time, crew } = new World();
    stuck(crew);
    const a = crew.start('a', HOURLY, { ttl: 15 });
    await time.advance(UNTIL_FIRST_MS + 1_000);
    for (const name of ['b', 'c']) crew.start(name, HOURLY, { ttl: 15 });
    expect(await crew.ticksAfter(MINUTE)).toEqual([TICK]);
    a.crash();
    const died = time.now;
    expect(await crew.ticksAfter(MINUTE)).toEqual([TICK, TICK]);
    expect((crew.done[1]?.at ?? 0) - died).toBeLessThan(31_000);
    expect(crew.annotation('last')).toMatchObject({ outcome: 'done', tryNumber: 2 });
    expect(crew.annotation('earlier')).toMatchObject({ runs: [{ outcome: 'lost' }] });
  });

  it('is not retried if no retries are configured', async () => {
    const { time, crew } = new World();
    stuck(crew);
    const once = { ...HOURLY, retries: 0 };
    const a = crew.start('a', once);
    await time.advance(UNTIL_FIRST_MS + 1_000);
    crew.start('b', once);
    a.crash();
    expect(await crew.ticksAfter(9 * MINUTE)).toEqual([TICK]);
  });

  it('is monitored by each other process with a poll every 12 s and two requests per TTL', async () => {
    const { world, time, crew } = new World();
    stuck(crew);
    crew.start('a', HOURLY, { ttl: 15 });
    await time.advance(UNTIL_FIRST_MS + 1_000);
    crew.start('b', HOURLY, { ttl: 15 });
    await time.advance(1_000);
    const sent = (await world.sentWithin(2 * MINUTE)).filter(({ process }) => process === 'b');
    expect(sent.length).toBeGreaterThanOrEqual(8);
    expect(sent.length).toBeLessThanOrEqual(120 / 12 + 2 * (120 / 15) + 2);
  });

  it('is retried within one TTL if a supervisor reports the death', async () => {
    const { world, time } = new SupervisedWorld();
    const ran: string[] = [];
    const job: JobOptions = { every: '10m', atMost: '10m', retries: 2 };
    void world.a.schedules.job('report', job).run(() => {
      ran.push('a');
      return new Promise(() => undefined);
    });
    await time.advance(4 * MINUTE);
    void world.b.schedules.job('report', job).run(() => ran.push('b'));
    await time.advance(1_000);
    await time.settled(world.die());
    await time.advance(16_000);
    expect(ran).toEqual(['a', 'b']);
  });
});

describe('ScheduledJob.tryRun', () => {
  it('retries a failed run immediately on each call, until the `retries` limit is reached', async () => {
    const { world, time } = new World();
    const results: unknown[] = [];
    for (const name of ['a', 'b', 'c', 'd']) {
      const job = world.process(name).schedules.job('report', HOURLY);
      const trying = job.tryRun(({ tryNumber }) => {
        throw new Error(`try ${tryNumber}`);
      });
      results.push(await time.settled(trying.catch((error: unknown) => error)));
    }
    expect(results.map(String)).toEqual([
      'Error: try 1',
      'Error: try 2',
      'Error: try 3',
      'undefined',
    ]);
  });
});

describe('the retry options of a job', () => {
  it.each([
    [{ retries: -1 }, 'retries must be a whole number from 0 to 100'],
    [{ retries: 1.5 }, 'retries must be a whole number from 0 to 100'],
    [{ retries: 1, backoff: '10m' }, 'before atMost is over'],
    [{ retries: 1, cron: '* * * * *', backoff: '1m' }, 'before the next scheduled run'],
  ] as const)(
    'are rejected if they are invalid or leave no time for a retry: %j',
    async (options, message) => {
      const { schedules } = new World().process('a');
      const made = Promise.resolve().then(() => schedules.job('report', { ...HOURLY, ...options }));
      expect(await rejection(made)).toEqual(failure('INVALID_ARGUMENT', message));
    },
  );
});
