import { describe, expect, it } from 'vitest';
import type { ScheduledRun } from '../../../src/primitives/schedule/live-run.ts';
import type { JobOptions } from '../../../src/primitives/schedule/options.ts';
import type { Fault } from '../sim/world/network.ts';
import { type JobRunners, EVERY_MINUTE, UNTIL_FIRST_MS } from '../support/world/job-runners.ts';
import { MINUTE, TTL, must, on, rejection, sessionsIn, sleep } from '../support/world/helpers.ts';
import { withRunningJob } from '../support/world/running-job.ts';
import { SupervisedWorld } from '../support/world/supervised.ts';
import { World } from '../support/world/world.ts';
import { LeaseholdError } from '../../../src/util/errors.ts';
import { untilAborted } from '../../../src/util/abort.ts';

const HOURLY: JobOptions = { cron: '17 * * * *', atMost: '30s' };
const PUNCTUAL: JobOptions = { ...HOURLY, catchUp: 'skip' };
const BUSY: Fault = { kind: 'refuse', status: 429, retryAfter: 60_000 };

describe('a job shared by several processes', () => {
  it('runs exactly once per tick', async () => {
    const { crew } = new World();
    for (const name of ['a', 'b', 'c']) crew.start(name);
    expect(await crew.ticksAfter(UNTIL_FIRST_MS + 4 * MINUTE + 1_000)).toEqual([
      '00:17:00',
      '00:18:00',
      '00:19:00',
      '00:20:00',
      '00:21:00',
    ]);
    const fences = crew.done.map(({ fence }) => fence);
    expect([...fences].sort((x, y) => Number(x - y))).toEqual(fences);
    expect(new Set(fences).size).toBe(5);
    expect(crew.annotation('last')).toMatchObject({
      outcome: 'done',
      tick: '2026-01-01T00:21:00.000Z',
    });
    expect(crew.annotation('run')).toBeUndefined();
  });

  it('costs one GET per process and two PUTs in total for each tick, and no requests between ticks', async () => {
    const { world, time, crew } = new World();
    for (const name of ['a', 'b', 'c']) crew.start(name);
    await time.advance(UNTIL_FIRST_MS + 10_000);
    const before = world.requests.length;
    await time.advance(MINUTE - 20_000);
    expect(world.requestsOn('report', before)).toEqual([]);
    await time.advance(20_000);
    const sent = world.requestsOn('report', before).map((request) => request.split(' ')[1]);
    expect(sent.sort()).toEqual(['get', 'get', 'get', 'replace', 'replace']);
    // Only processes that have run the job have a session.
    expect(sessionsIn(world)).toHaveLength(new Set(crew.done.map(({ by }) => by)).size);
  });

  it('leaves no timer, watch or session behind', async () => {
    const { world, time, crew } = new World();
    const processes = ['a', 'b'].map((name) => crew.start(name));
    await time.advance(UNTIL_FIRST_MS + MINUTE);
    for (const process of processes) await time.settled(process.close());
    await time.settled(Promise.all(crew.loops));
    expect(world.store.names()).toEqual(['report']);
    expect(processes.map(({ host }) => host.timers)).toEqual([0, 0]);
    await expect(processes[0]?.schedules.job('report', EVERY_MINUTE).run(() => 0)).rejects.toThrow(
      expect.objectContaining({ code: 'CLOSED' }),
    );
  });

  it("runs once per tick by the API server's clock, even if the process clocks are wrong", async () => {
    const { crew } = new World();
    crew.start('ahead', EVERY_MINUTE, { skew: 45 * MINUTE });
    crew.start('right');
    crew.start('behind', EVERY_MINUTE, { skew: -45 * MINUTE });
    expect(await crew.ticksAfter(UNTIL_FIRST_MS + 5 * MINUTE + 1_000)).toEqual([
      '00:17:00',
      '00:18:00',
      '00:19:00',
      '00:20:00',
      '00:21:00',
      '00:22:00',
    ]);
    for (const { tick, at } of crew.done) {
      const due = Date.parse(`2026-01-01T${tick}Z`) - Date.UTC(2026, 0, 1);
      expect(at - due).toBeGreaterThan(-2_100);
      expect(at - due).toBeLessThan(2_500);
    }
  });

  it('follows the API server clock if the clock of the only process is wrong', async () => {
    for (const skew of [-600, 600]) {
      const { crew } = new World();
      crew.start('only', EVERY_MINUTE, { skew: skew * MINUTE });
      expect(await crew.ticksAfter(UNTIL_FIRST_MS + 2 * MINUTE + 3_000)).toEqual([
        '00:17:00',
        '00:18:00',
        '00:19:00',
      ]);
    }
  });

  it('runs on time after the clocks of all processes have jumped', async () => {
    for (const set of [-20 * MINUTE, 20 * MINUTE]) {
      const { time, crew } = new World();
      const processes = ['a', 'b'].map((name) => crew.start(name));
      await time.advance(UNTIL_FIRST_MS + 5_000);
      for (const { host } of processes) host.skew = set;
      expect(await crew.ticksAfter(2 * MINUTE)).toEqual(['00:17:00', '00:18:00', '00:19:00']);
    }
  });

  it('runs on time after the machine wakes from suspension', async () => {
    const { world, crew, a } = await withRunningJob(1_000, { cron: '30 * * * *', atMost: '30s' });
    // Simulate waking from a five-minute suspension: every wall clock jumps forward, but no timer has advanced.
    for (const machine of [a.host, ...world.controlPlane.servers]) machine.skew = 5 * MINUTE;
    expect(await crew.ticksAfter(UNTIL_FIRST_MS + 8 * MINUTE)).toEqual(['00:30:00']);
  });

  it('costs at most one request per minute while the clock keeps jumping', async () => {
    const { world, time, a } = await withRunningJob(1_000, { cron: '0 * * * *', atMost: '30s' });
    const before = world.requests.length;
    for (let set = 0; set < 60; set += 1) {
      a.host.skew = set * 10_000;
      await time.advance(5_000);
    }
    expect(world.requestsOn('report', before).length).toBeLessThanOrEqual(5);
  });

  it('continues in other processes after one dies during a run, without repeating that tick', async () => {
    const { world, time, crew } = new World();
    const a = crew.start('a');
    crew.work = (by) => (by === 'a' ? sleep(world, 20_000) : undefined);
    await time.advance(UNTIL_FIRST_MS + 1_000);
    a.crash();
    crew.start('b');
    crew.start('c');
    expect(await crew.ticksAfter(2 * MINUTE)).toEqual(['00:17:00', '00:18:00', '00:19:00']);
    expect(crew.annotation('last')).toMatchObject({ outcome: 'done' });
  });

  it('continues at the very next tick if a supervisor reports that the process died during a run', async () => {
    const { world, time } = new SupervisedWorld();
    const often: JobOptions = { every: '10s', atMost: '5m' };
    const ran: string[] = [];
    const note = (by: string, { tick }: ScheduledRun): void => {
      ran.push(`${by} ${tick.toISOString().slice(14, 19)}`);
    };
    void world.a.schedules.job('report', often).run((run) => {
      note('a', run);
      return new Promise(() => undefined);
    });
    await time.advance(11_000);
    void world.b.schedules.job('report', often).run((run) => note('b', run));
    await time.settled(world.die());
    await time.advance(20_000);
    expect(ran).toEqual(['a 16:50', 'b 17:00', 'b 17:10']);
  });

  it('records the run of a dead process as lost when the next run starts', async () => {
    const { world, time, crew } = new World();
    const a = crew.start('a');
    crew.work = () => sleep(world, 20_000);
    await time.advance(UNTIL_FIRST_MS + 1_000);
    a.crash();
    crew.start('b');
    await time.advance(MINUTE);
    expect(crew.annotation('last')).toMatchObject({ outcome: 'lost', process: 'a' });
    expect(crew.annotation('run')).toMatchObject({
      process: 'b',
      tick: '2026-01-01T00:18:00.000Z',
    });
  });

  it('skips and reports ticks that are due during a run, if catchUp is "skip"', async () => {
    const { world, crew } = new World();
    crew.work = () => sleep(world, 2.5 * MINUTE);
    const long: JobOptions = { every: '1m', atMost: '10m', catchUp: 'skip' };
    const [a, b] = [crew.start('a', long), crew.start('b', long)];
    expect(await crew.ticksAfter(UNTIL_FIRST_MS + 3 * MINUTE + 1_000)).toEqual([
      '00:17:00',
      '00:20:00',
    ]);
    const missed = [a, b].flatMap((process) => process.eventsOf('tick-missed'));
    expect(new Set(missed.map(({ tick }) => tick.slice(11, 19)))).toEqual(
      new Set(['00:18:00', '00:19:00']),
    );
  });

  it('keeps the starts of two runs at least `atLeast` apart', async () => {
    const { world, time, crew } = new World();
    const spaced: JobOptions = { every: '1m', atMost: '30s', atLeast: '50s' };
    crew.start('a', spaced);
    crew.start('b', spaced);
    // Drop all requests for the job's Lease during the first 30 s of the first tick, so that the first run starts late.
    const stop = world.injectEach(
      (request) => request.name === 'report' && time.now > 1_000_000 + UNTIL_FIRST_MS - 5,
      { kind: 'lose-request', after: 1_000 },
    );
    await time.advance(UNTIL_FIRST_MS + 30_000);
    stop();
    expect(await crew.ticksAfter(MINUTE + 25_000)).toEqual(['00:17:00', '00:18:00']);
    const [first, second] = crew.done.map(({ at }) => at);
    expect((second ?? 0) - (first ?? 0)).toBeGreaterThanOrEqual(50_000 - 100);
  });

  it('does not poll excessively during the `atLeast` delay, even with a skewed clock', async () => {
    const { world, time, crew } = new World();
    const a = crew.start('a', { every: '1m', atMost: '30s', atLeast: '50s' });
    a.host.skew = -3_300;
    // Drop all requests for the job's Lease during the first 30 s of the first tick, so that the first run starts late.
    await time.advance(UNTIL_FIRST_MS - 5);
    const stop = world.injectEach(({ name }) => name === 'report', {
      kind: 'lose-request',
      after: 1_000,
    });
    await time.advance(30_000);
    stop();
    const before = world.requests.length;
    expect(await crew.ticksAfter(MINUTE + 25_000)).toEqual(['00:17:00', '00:18:00']);
    expect(world.requestsOn('report', before).length).toBeLessThan(20);
  });
});

describe('missed ticks', () => {
  it('are skipped and reported if catchUp is "skip"', async () => {
    const seldom: JobOptions = { every: '5m', atMost: '30s', catchUp: 'skip' };
    const { time, crew, a } = await withRunningJob(UNTIL_FIRST_MS + 3 * MINUTE + 1_000, seldom);
    await time.settled(a.close());
    await time.advance(11.5 * MINUTE);
    const b = crew.start('b', seldom);
    expect(await crew.ticksAfter(3 * MINUTE)).toEqual(['00:20:00']);
    expect(await crew.ticksAfter(MINUTE)).toEqual(['00:20:00', '00:35:00']);
    expect(b.eventsOf('tick-missed')).toMatchObject([
      { firstTick: '2026-01-01T00:25:00.000Z', tick: '2026-01-01T00:30:00.000Z' },
    ]);
  });

  it('still run if catchUp is "skip" and a process starts within a minute', async () => {
    const { time, crew, a } = await withRunningJob(UNTIL_FIRST_MS - 1_000, PUNCTUAL);
    await time.settled(a.close());
    await time.advance(30_000);
    crew.start('b', PUNCTUAL);
    crew.start('c', PUNCTUAL);
    expect(await crew.ticksAfter(1_000)).toEqual(['00:17:00']);
  });

  it('are replaced by one run for the most recent tick', async () => {
    const { time, crew, a } = await withRunningJob(UNTIL_FIRST_MS + 1_000, EVERY_MINUTE);
    await time.settled(a.close());
    await time.advance(10 * MINUTE);
    crew.start('b', EVERY_MINUTE);
    crew.start('c', EVERY_MINUTE);
    expect(await crew.ticksAfter(5_000)).toEqual(['00:17:00', '00:27:00']);
  });

  it('are caught up by one run after a long run ends', async () => {
    const { world, crew } = new World();
    crew.work = async () => {
      if (crew.done.length === 1) await sleep(world, 2.5 * MINUTE);
    };
    const last: JobOptions = { every: '1m', atMost: '10m' };
    const processes = [crew.start('a', last), crew.start('b', last)];
    expect(await crew.ticksAfter(UNTIL_FIRST_MS + 2.5 * MINUTE + 1_000)).toEqual([
      '00:17:00',
      '00:19:00',
    ]);
    expect(processes.flatMap((process) => process.eventsOf('tick-missed'))).toMatchObject([
      { tick: '2026-01-01T00:18:00.000Z', reason: 'running' },
    ]);
  });

  it('are not caught up from before the schedule was created', async () => {
    const { crew } = await withRunningJob(UNTIL_FIRST_MS - 1_000, {
      ...EVERY_MINUTE,
      catchUp: 'last',
    });
    expect(crew.ticks).toEqual([]);
  });

  it('are reported if catchUp is "skip" and the API server was unreachable for over a minute', async () => {
    const { world, crew, a } = await withRunningJob(UNTIL_FIRST_MS - 1_000, PUNCTUAL);
    await world.outage(a, 2 * MINUTE);
    expect(await crew.ticksAfter(MINUTE)).toEqual([]);
    expect(a.eventsOf('tick-missed')).toMatchObject([{ reason: 'late' }]);
  });
});

describe('an outage between reading the schedule and starting a run', () => {
  it.each(['lose-request', 'lose-answer'] as const)(
    'does not skip the tick, even if the session expires: %s',
    async (kind) => {
      const { world, time, crew, a } = await withRunningJob(UNTIL_FIRST_MS + MINUTE - 1_000);
      expect(sessionsIn(world)).toHaveLength(1);
      world.injectOnce(on('a', 'replace', 'report'), { kind, after: 30 }, () =>
        time.schedule(1, () => (a.host.cut = true)),
      );
      await time.advance(TTL + 5_000);
      a.host.cut = false;
      expect(await crew.ticksAfter(20_000)).toEqual(['00:17:00', '00:18:00']);
      expect(a.eventsOf('run-failed')).toEqual([]);
    },
  );

  it('causes the tick to be skipped and reported as missed if catchUp is "skip" and it lasts over a minute', async () => {
    const { world, time, crew } = new World();
    const a = crew.start('a', PUNCTUAL);
    const stop = world.injectEach(on('a', 'replace', 'report'), { kind: 'refuse', status: 429 });
    await time.advance(UNTIL_FIRST_MS + 2 * MINUTE);
    stop();
    expect(await crew.ticksAfter(MINUTE)).toEqual([]);
    expect(a.eventsOf('tick-missed')).toMatchObject([{ reason: 'late' }]);
  });
});

describe('a process that was paused while others ran the job', () => {
  it('does not report missed ticks', async () => {
    const { world, time, crew } = new World();
    const a = crew.start('a', PUNCTUAL);
    crew.start('b', PUNCTUAL);
    await time.advance(1_000);
    await world.pauseFor(a, UNTIL_FIRST_MS + 2 * MINUTE);
    await time.advance(5_000);
    expect(crew.done.map(({ by }) => by)).toEqual(['b']);
    expect(a.eventsOf('tick-missed')).toEqual([]);
  });
});

describe('the callback of a job', () => {
  const SECRET = 'postgres://shop:s3cr3t@db/shop';
  const NO_ERROR = 'a value that is no Error';
  const UNREADABLE = { get: () => expect.fail('no paper') };

  it('has the text of its error in the event, and not in the Lease', async () => {
    const { world, crew } = new World();
    crew.work = () => Promise.reject(new Error(SECRET));
    const a = crew.start('a');
    await crew.ticksAfter(UNTIL_FIRST_MS + 1_000);
    expect(a.eventsOf('run-failed')).toMatchObject([{ error: SECRET }]);
    expect(JSON.stringify(world.store.peek('report'))).not.toContain(SECRET);
  });

  it.each([
    ['an error', new TypeError(SECRET), 'TypeError'],
    ['an error with a code', Object.assign(new Error(SECRET), { code: 'EPIPE' }), 'Error EPIPE'],
    ['an error with an exit code', Object.assign(new Error(SECRET), { code: 1 }), 'Error 1'],
    ['text as name and code', Object.assign(new Error(), { name: SECRET, code: SECRET }), 'Error'],
    ['an error of leasehold', new LeaseholdError('ABORTED', SECRET), 'LeaseholdError ABORTED'],
    ['undefined', undefined, NO_ERROR],
    ['a text', SECRET, NO_ERROR],
    ['a frozen object', Object.freeze({ no: 'paper' }), NO_ERROR],
    ['an object without toString', Object.create(null), NO_ERROR],
    ['a symbol', Symbol(SECRET), NO_ERROR],
    [
      'an error whose message and code cannot be read',
      Object.defineProperties(new Error(), { message: UNREADABLE, code: UNREADABLE }),
      'Error',
    ],
    ['an error whose message is not a string', Object.assign(new Error(), { message: 7 }), 'Error'],
  ])(
    'that throws %s is recorded as failed, and the next tick still runs',
    async (_, thrown, message) => {
      const { crew } = new World();
      crew.work = () => {
        throw thrown;
      };
      const a = crew.start('a');
      expect(await crew.ticksAfter(UNTIL_FIRST_MS + MINUTE + 1_000)).toEqual([
        '00:17:00',
        '00:18:00',
      ]);
      expect(crew.annotation('run')).toBeUndefined();
      expect(crew.annotation('last')).toMatchObject({ outcome: 'failed', message });
      expect(a.eventsOf('run-failed')).toHaveLength(2);
    },
  );

  it.each(['LOST', 'EXPIRED'] as const)('that throws %s stores a fixed text', async (code) => {
    const { world, crew } = new World();
    crew.work = () => Promise.reject(new LeaseholdError(code, SECRET));
    crew.start('a');
    await crew.ticksAfter(UNTIL_FIRST_MS + 1_000);
    expect(crew.annotation('last')?.message).toMatch(/^a hold /);
    expect(JSON.stringify(world.store.peek('report'))).not.toContain(SECRET);
  });

  it('is aborted after atMost, and recorded as timed out', async () => {
    const { time, crew } = new World();
    crew.work = async (_, run) => {
      await untilAborted(run.signal);
      expect(run.signal.reason).toMatchObject({ code: 'TIMEOUT' });
      expect(run.valid).toBe(false);
    };
    crew.start('a');
    await time.advance(UNTIL_FIRST_MS + 29_000);
    expect(crew.annotation('run')).toMatchObject({ process: 'a' });
    await time.advance(2_000);
    expect(crew.annotation('run')).toBeUndefined();
    expect(crew.annotation('last')).toMatchObject({ outcome: 'timed-out' });
  });

  it('that ignores its timeout does not block the next tick', async () => {
    const { crew } = new World();
    crew.work = () => new Promise(() => undefined);
    crew.start('a');
    expect(await crew.ticksAfter(UNTIL_FIRST_MS + MINUTE + 1_000)).toEqual([
      '00:17:00',
      '00:18:00',
    ]);
    expect(crew.annotation('last')).toMatchObject({ outcome: 'timed-out' });
  });

  it('is aborted on close, and its outcome is stored before close resolves', async () => {
    const { world, time, crew } = new World();
    crew.work = async (_, run) => {
      await untilAborted(run.signal);
      expect(run.signal.reason).toMatchObject({ code: 'CLOSED' });
    };
    const a = crew.start('a');
    await time.advance(UNTIL_FIRST_MS + 1_000);
    await time.settled(a.close());
    await time.settled(Promise.all(crew.loops));
    expect(crew.annotation('last')).toMatchObject({ outcome: 'stopped' });
    expect(sessionsIn(world)).toEqual([]);
  });

  it("does not make close() wait for a long Retry-After on the write of the run's result", async () => {
    const { world, time, crew } = new World();
    crew.work = () => void world.injectEach(on('a', 'replace', 'report'), BUSY);
    const a = crew.start('a');
    await time.advance(UNTIL_FIRST_MS + 1_000);
    await time.settled(a.close(), 16_000);
    expect(a.eventsOf('run-ended')).toMatchObject([{ outcome: 'done', confirmed: false }]);
  });

  it('can call close() on its own client from an abort listener without a deadlock', async () => {
    const { time, crew } = new World();
    const a = crew.start('a');
    const ended: string[] = [];
    crew.work = async (by, { signal }) => {
      await new Promise<void>((resolve) =>
        signal.addEventListener('abort', () => void a.close().then(resolve)),
      );
      ended.push(by);
    };
    await time.advance(UNTIL_FIRST_MS + 1_000);
    await time.settled(a.close(), 5_000);
    await time.settled(Promise.all(crew.loops), 5_000);
    expect(ended).toEqual(['a']);
    expect(crew.annotation('last')).toMatchObject({ outcome: 'stopped' });
  });

  it('is awaited by close() of its own client, even if the callback has closed a different client', async () => {
    const { world, time, crew } = new World();
    const other = world.process('other');
    const a = crew.start('a');
    crew.work = async () => {
      await other.close();
      await sleep(world, 10_000);
    };
    await time.advance(UNTIL_FIRST_MS + 5_000);
    expect(crew.annotation('run')).toMatchObject({ process: 'a' });
    await time.settled(a.close());
    expect(crew.ticks).toEqual(['00:17:00']);
  });

  it('can call close() on its own client as its first statement without a deadlock', async () => {
    const { world, time, crew } = new World();
    const a = crew.start('a');
    crew.work = () => a.close();
    await time.advance(UNTIL_FIRST_MS + 1_000);
    await time.settled(Promise.all(crew.loops), 5_000);
    expect(crew.annotation('last')).toMatchObject({ outcome: 'stopped' });
    expect(world.store.names()).toEqual(['report']);
  });

  it('becomes invalid during a long process pause, and another process runs the next tick', async () => {
    const { time, crew } = new World();
    const runs: ScheduledRun[] = [];
    crew.work = async (by, run) => {
      if (by !== 'a') return;
      runs.push(run);
      await untilAborted(run.signal);
    };
    const a = crew.start('a', { every: '1m', atMost: '20m' });
    await time.advance(UNTIL_FIRST_MS + 1_000);
    crew.start('b');
    expect(runs[0]?.valid).toBe(true);
    a.host.pause();
    await time.advance(2 * MINUTE);
    expect(crew.done.filter(({ by }) => by === 'b').length).toBeGreaterThan(0);
    expect(a.host.peek(() => runs[0]?.valid)).toBe(false);
    a.host.resume();
    await time.advance(5_000);
    expect(runs[0]?.signal.reason).toMatchObject({ code: 'LOST' });
    const [first, second] = crew.done.map(({ fence }) => fence);
    expect(second).toBeGreaterThan(first ?? 0n);
  });
});

describe("a write to a job's Lease that fails or loses its response", () => {
  const faults: [string, Fault][] = [
    ['never arrived', { kind: 'lose-request', after: 1_000 }],
    ['was stored', { kind: 'lose-answer', after: 1_000 }],
    ['is stored during its retry', { kind: 'late', after: 1_000, lands: 1_030 }],
    ['is stored much later', { kind: 'late', after: 1_000, lands: 20_000 }],
    ['failed', { kind: 'fail', status: 503, done: false }],
    ['failed after it was stored', { kind: 'fail', status: 504, done: true }],
  ];

  it.each(faults)('starts the run exactly once if the write %s', async (_, fault) => {
    const { world, crew } = new World();
    crew.start('a');
    world.injectOnce(on('a', 'replace', 'report'), fault);
    expect(await crew.ticksAfter(UNTIL_FIRST_MS + 50_000)).toEqual(['00:17:00']);
    expect(crew.annotation('last')).toMatchObject({ outcome: 'done' });
    expect(crew.annotation('run')).toBeUndefined();
  });

  it.each([
    ['never arrived', { kind: 'lose-request', after: 5_000 }],
    ['was stored', { kind: 'lose-answer', after: 5_000 }],
    ['was throttled', { kind: 'refuse', status: 429, retryAfter: 5_000 }],
  ] as const)(
    "does not reduce the run's atMost time if the write that starts the run %s",
    async (_, fault) => {
      const { world, time, crew } = new World();
      const wasValid: boolean[] = [];
      crew.work = async (_by, run) => {
        await sleep(world, 2_900);
        wasValid.push(run.valid);
      };
      crew.start('a', { every: '1m', atMost: '3s' });
      world.injectOnce(on('a', 'replace', 'report'), fault);
      await time.advance(UNTIL_FIRST_MS + 50_000);
      expect(wasValid).toEqual([true]);
      expect(crew.annotation('last')).toMatchObject({ outcome: 'done' });
    },
  );

  it('is repeated with a new attempt ID if the first write is confirmed only after atMost has passed', async () => {
    const { world, time, crew } = new World();
    const attempts: unknown[] = [];
    crew.work = () => attempts.push(crew.annotation('run')?.attempt);
    crew.start('a', { every: '1m', atMost: '3s' });
    world.injectOnce(on('a', 'replace', 'report'), { kind: 'lose-answer', after: 5_000 });
    await time.advance(UNTIL_FIRST_MS + 4_000);
    const seen = crew.annotation('run')?.attempt;
    await time.advance(5_000);
    expect(attempts).toHaveLength(1);
    expect(attempts).not.toContain(seen);
  });

  it.each(faults)('still stores the outcome of the run if the write %s', async (_, fault) => {
    const { world, time, crew } = new World();
    crew.work = () => {
      world.injectOnce(on('a', 'replace', 'report'), fault);
    };
    const a = crew.start('a');
    expect(await crew.ticksAfter(UNTIL_FIRST_MS + 50_000)).toEqual(['00:17:00']);
    expect(crew.annotation('last')).toMatchObject({ outcome: 'done' });
    expect(crew.annotation('run')).toBeUndefined();
    await time.settled(a.close());
    expect(sessionsIn(world)).toEqual([]);
  });

  it.each([
    ['is stored much later', { kind: 'late', after: 1_000, lands: 5_000 }],
    ['was stored', { kind: 'lose-answer', after: 1_000 }],
  ] as const)(
    'leaves the tick to another process if the job is aborted and the write that starts the run %s',
    async (_, fault) => {
      const { world, time, crew, a } = new World();
      const stopping = new AbortController();
      const job = a.schedules.job('report', EVERY_MINUTE);
      const life = job.run((run) => crew.note('a', run), { signal: stopping.signal });
      await time.advance(UNTIL_FIRST_MS - 1_000);
      world.injectOnce(on('a', 'replace', 'report'), fault, () => stopping.abort());
      await time.settled(life);
      crew.start('b');
      await time.advance(MINUTE);
      // Process `a` never ran the tick, so the next process runs that tick.
      expect(crew.done.map(({ by, tick }) => `${by} ${tick}`)).toEqual([
        'b 00:17:00',
        'b 00:18:00',
      ]);
      await time.settled(a.close());
      expect(a.host.timers).toBe(0);
      expect(sessionsIn(world).filter((name) => name.startsWith('a-'))).toEqual([]);
    },
  );

  it('does not make close() wait for a long Retry-After on the write that cancels the run', async () => {
    const { world, time, crew, a } = await withRunningJob(UNTIL_FIRST_MS - 1_000);
    world.injectOnce(on('a', 'replace', 'report'), { kind: 'lose-answer', after: 1_500 });
    await time.advance(2_000);
    world.injectEach(on('a', 'replace', 'report'), BUSY);
    await time.settled(a.close(), 17_000);
    crew.start('b');
    await time.advance(MINUTE);
    expect(crew.done.map(({ by, tick }) => `${by} ${tick}`)).toEqual(['b 00:18:00']);
  });
});

describe('the Lease of a job', () => {
  it('keeps labels that others have added', async () => {
    const { world, crew } = new World();
    crew.work = () => {
      const lease = must(world.store.peek('report'));
      const labels = { ...lease.metadata.labels, team: 'billing' };
      world.store.replace({ ...lease, metadata: { ...lease.metadata, labels } });
    };
    crew.start('a');
    expect(await crew.ticksAfter(UNTIL_FIRST_MS + MINUTE + 1_000)).toHaveLength(2);
    expect(world.store.peek('report')?.metadata.labels).toMatchObject({ team: 'billing' });
    expect(crew.annotation('run')).toBeUndefined();
  });

  it('is recreated after it is deleted', async () => {
    const { world, crew } = new World();
    crew.work = () => {
      if (crew.done.length === 1) world.store.removeByHand('report');
    };
    crew.start('a');
    expect(await crew.ticksAfter(UNTIL_FIRST_MS + 2 * MINUTE + 1_000)).toHaveLength(3);
  });

  it('does not block the job after a backup restores the annotation of a finished run', async () => {
    const { world, time, crew } = new World();
    let brought = {};
    crew.work = () => {
      if (crew.done.length === 1) brought = { ...world.store.peek('report')?.metadata.annotations };
    };
    const a = crew.start('a');
    crew.start('b');
    await time.advance(UNTIL_FIRST_MS + 1_000);
    const lease = must(world.store.peek('report'));
    world.store.replace({ ...lease, metadata: { ...lease.metadata, annotations: brought } });
    await time.advance(3 * MINUTE);
    expect(crew.ticks.length).toBeGreaterThanOrEqual(2);
    expect(a.alive).toBe(true);
  });

  it('does not block the job with a stale run entry of a live process', async () => {
    const { world, time, crew, a } = new World();
    const stopping = new AbortController();
    let brought = {};
    const life = a.schedules.job('report', EVERY_MINUTE).run(
      () => {
        brought = { ...world.store.peek('report')?.metadata.annotations };
        stopping.abort();
      },
      { signal: stopping.signal },
    );
    await time.settled(life);
    const lease = must(world.store.peek('report'));
    world.store.replace({ ...lease, metadata: { ...lease.metadata, annotations: brought } });
    crew.start('b');
    expect(await crew.ticksAfter(3 * MINUTE + 1_000)).toEqual(['00:18:00', '00:19:00', '00:20:00']);
    await time.settled(a.close());
  });

  it.each([
    ['a lock', { 'leasehold.dev/role': 'lock' }, {}, 'FOREIGN_LEASE'],
    ['another kind of state', { 'leasehold.dev/role': 'state' }, {}, 'FOREIGN_LEASE'],
    [
      'malformed',
      { 'leasehold.dev/role': 'state' },
      { 'schedule.leasehold.dev/plan': '{}', 'schedule.leasehold.dev/last': 'never' },
      'UNREADABLE_RECORD',
    ],
  ])('is left unchanged if it is %s', async (_, labels, annotations, code) => {
    const { world, time } = new World();
    world.store.create({ metadata: { name: 'report', labels, annotations }, spec: {} });
    const job = world.process('a').schedules.job('report', EVERY_MINUTE);
    const error = await time.settled(rejection(job.run(() => undefined)));
    expect(error).toMatchObject({ code });
    expect(world.requestsOn('report')).toEqual(['a get']);
  });

  it('is not used to start runs if it has a newer format version', async () => {
    const { world, crew } = new World();
    const labels = { 'leasehold.dev/role': 'state' };
    const annotations = { 'schedule.leasehold.dev/plan': '{"v":2}' };
    world.store.create({ metadata: { name: 'report', labels, annotations }, spec: {} });
    crew.start('a');
    expect(await crew.ticksAfter(2 * MINUTE)).toEqual([]);
  });
});

describe('ScheduledJob.tryRun', () => {
  const start = (crew: JobRunners, name: string) => {
    const job = crew.world.process(name).schedules.job('report', EVERY_MINUTE);
    return job.tryRun((run) => {
      crew.note(name, run);
      return name;
    });
  };

  it('runs the latest due tick, unless another process has already run that tick', async () => {
    const { time, crew } = new World();
    const results = await time.settled(
      Promise.all(['a', 'b', 'c'].map((name) => start(crew, name))),
    );
    expect(results.filter((result) => result !== undefined)).toEqual([
      { tick: new Date('2026-01-01T00:16:00Z'), value: crew.done[0]?.by },
    ]);
    expect(crew.ticks).toEqual(['00:16:00']);
    await time.advance(MINUTE);
    expect(await time.settled(start(crew, 'd'))).toMatchObject({ value: 'd' });
  });

  it('rejects with the error of the work', async () => {
    const { time, a } = new World();
    const job = a.schedules.job('report', EVERY_MINUTE);
    const broken = new Error('no paper');
    const failing = job.tryRun(() => {
      throw broken;
    });
    expect(await time.settled(rejection(failing))).toBe(broken);
    const again = job.tryRun(() => 'not run');
    expect(await time.settled(again)).toBeUndefined();
  });

  it('rejects with TIMEOUT if the work takes too long', async () => {
    const { time, a } = new World();
    const job = a.schedules.job('report', EVERY_MINUTE);
    const running = job.tryRun(() => new Promise(() => undefined));
    expect(await time.settled(rejection(running))).toMatchObject({ code: 'TIMEOUT' });
  });

  it('picks the tick by the API server clock if the local clock is wrong', async () => {
    for (const skew of [-30, 30]) {
      const { world, time, crew } = new World();
      await time.settled(start(crew, 'before'));
      await time.advance(2 * MINUTE);
      const job = world
        .process('off', { skew: skew * MINUTE })
        .schedules.job('report', EVERY_MINUTE);
      const result = await time.settled(job.tryRun(() => 'done'));
      expect(result?.tick).toEqual(new Date('2026-01-01T00:18:00Z'));
    }
  });

  it('rejects with ABORTED on abort and with CLOSED on close', async () => {
    const { time, a } = new World();
    a.host.cut = true;
    const stopping = new AbortController();
    const job = a.schedules.job('report', EVERY_MINUTE);
    const waiting = rejection(job.tryRun(() => undefined, { signal: stopping.signal }));
    await time.advance(30_000);
    stopping.abort();
    expect(await time.settled(waiting, 1_000)).toMatchObject({ code: 'ABORTED' });
    const closing = rejection(job.tryRun(() => undefined));
    await time.advance(1_000);
    await time.settled(a.close());
    expect(await time.settled(closing, 1_000)).toMatchObject({ code: 'CLOSED' });
  });
});
