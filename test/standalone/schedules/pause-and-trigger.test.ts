import { describe, expect, it } from 'vitest';
import { awaitRun, type RequestOutcome } from '../../../src/primitives/schedule/await-run.ts';
import {
  findJob,
  requestRun,
  setPaused,
} from '../../../src/primitives/schedule/pause-and-trigger.ts';
import type { JobOptions } from '../../../src/primitives/schedule/options.ts';
import type { Lease } from '../../../src/protocol/lease.ts';
import { wallTimeOf } from '../../../src/testing/virtual/host.ts';
import type { VirtualProcess } from '../sim/world/process.ts';
import { type JobRunners, EVERY_MINUTE, UNTIL_FIRST_MS } from '../support/world/job-runners.ts';
import { MINUTE, must, on, rejection, sleep } from '../support/world/helpers.ts';
import { withRunningJob } from '../support/world/running-job.ts';
import { adminTools } from '../support/world/tools.ts';
import { World } from '../support/world/world.ts';

const HOURLY: JobOptions = { cron: '0 * * * *', atMost: '10m' };
const PAUSED = 'schedule.leasehold.dev/paused';

const jobOf = ({ schedules }: VirtualProcess, options = EVERY_MINUTE) =>
  schedules.job('report', options);

describe('a paused job', () => {
  it('skips its ticks in all processes until it is resumed', async () => {
    const { time, crew } = new World();
    const [a, b] = [crew.start('a'), crew.start('b')];
    await time.advance(UNTIL_FIRST_MS + 1_000);
    await time.settled(jobOf(a).pause());
    await time.settled(jobOf(b).pause());
    await time.advance(3 * MINUTE);
    crew.start('late');
    expect(await crew.ticksAfter(MINUTE)).toEqual(['00:17:00']);
    expect(a.eventsOf('tick-paused')).toHaveLength(4);
    await time.settled(jobOf(b).resume());
    expect(await crew.ticksAfter(MINUTE)).toEqual(['00:17:00', '00:22:00']);
  });

  it(
    'does not run skipped ticks after being resumed, even with catchUp: "last"',
    { tags: 'long' },
    async () => {
      const last: JobOptions = { ...HOURLY, catchUp: 'last' };
      const { time, crew, a } = await withRunningJob(45 * MINUTE, last);
      expect(crew.ticks).toEqual(['01:00:00']);
      await time.settled(jobOf(a, last).pause());
      await time.advance(60 * MINUTE);
      await time.settled(jobOf(a, last).resume());
      crew.start('b', last);
      expect(await crew.ticksAfter(30 * MINUTE)).toEqual(['01:00:00']);
      expect(await crew.ticksAfter(30 * MINUTE)).toEqual(['01:00:00', '03:00:00']);
    },
  );

  it('finishes the current run, but does not retry that run', async () => {
    const { world, time, crew } = new World();
    crew.work = async () => {
      await sleep(world, 5_000);
      throw new Error('no paper');
    };
    const again: JobOptions = { ...EVERY_MINUTE, retries: 3, backoff: '1s' };
    const a = crew.start('a', again);
    await time.advance(UNTIL_FIRST_MS + 1_000);
    await time.settled(jobOf(a, again).pause());
    expect(await crew.ticksAfter(30_000)).toHaveLength(1);
    expect(crew.annotation('last')).toMatchObject({ outcome: 'failed' });
  });

  it("respects a pause that was set before the job's first start, even a free-text pause annotation", async () => {
    const { world, time, crew } = new World();
    await time.settled(jobOf(world.process('early')).pause());
    crew.start('a');
    await time.advance(2 * MINUTE);
    const lease = must(world.store.peek('report'));
    const annotations = { ...lease.metadata.annotations, [PAUSED]: 'by Mia' };
    world.store.replace({ ...lease, metadata: { ...lease.metadata, annotations } });
    expect(await crew.ticksAfter(2 * MINUTE)).toEqual([]);
    await time.settled(jobOf(world.process('b')).resume());
    expect(await crew.ticksAfter(MINUTE)).toHaveLength(1);
  });

  it.each(['lose-answer', 'lose-request'] as const)(
    'starts a run that races with pause() only if the start was stored before the pause: %s',
    async (kind) => {
      const { world, time, crew } = new World();
      crew.start('a');
      const op = adminTools(world);
      await time.advance(UNTIL_FIRST_MS - 1_000);
      const paused: string[] = [];
      world.injectOnce(on('a', 'replace', 'report'), { kind, after: 2_000 }, () => {
        void setPaused(op.casContext, 'report', 0, {}).then((result) => paused.push(result));
      });
      await time.advance(MINUTE);
      expect(paused).toEqual(['changed']);
      // With `lose-answer`, the API server stores the start of the run before the pause, so the run happens. With
      // `lose-request`, the start is never stored.
      expect(crew.ticks).toEqual(kind === 'lose-answer' ? ['00:17:00'] : []);
    },
  );
});

describe('a manually triggered job', () => {
  it('runs immediately in exactly one process, and then follows its schedule', async () => {
    const { time, crew } = new World();
    const crowd = ['a', 'b', 'c', 'd'].map((name) => crew.start(name, HOURLY));
    await time.advance(5 * MINUTE);
    await time.settled(jobOf(must(crowd[2]), HOURLY).trigger());
    expect(await crew.ticksAfter(1_000)).toEqual(['00:21:40']);
    expect(await crew.ticksAfter(40 * MINUTE)).toEqual(['00:21:40', '01:00:00']);
    expect(crew.annotation('request')).toBeUndefined();
  });

  it('runs even while it is paused', async () => {
    const { time, crew } = new World();
    const a = crew.start('a');
    await time.settled(jobOf(a).pause());
    await time.settled(jobOf(a).trigger());
    expect(await crew.ticksAfter(5 * MINUTE)).toHaveLength(1);
  });

  it('does not replace a scheduled tick that is due at the same time', async () => {
    for (const before of [50, 5, 0, -5, -50]) {
      const { time, crew } = new World();
      const [a] = [crew.start('a'), crew.start('b')];
      await time.advance(UNTIL_FIRST_MS - before);
      const asking = jobOf(a).trigger();
      await time.advance(10_000);
      await asking;
      expect(crew.ticks).toHaveLength(2);
      expect(crew.ticks).toContain('00:17:00');
    }
  });

  it('waits until the current run has ended', async () => {
    const { world, time, crew } = new World();
    let running = 0;
    crew.work = async () => {
      expect((running += 1)).toBe(1);
      await sleep(world, 20_000);
      running -= 1;
    };
    const a = crew.start('a', HOURLY);
    crew.start('b', HOURLY);
    await time.advance(1_000);
    for (const wait of [5_000, 30_000]) {
      await time.settled(jobOf(a, HOURLY).trigger());
      await time.advance(wait);
    }
    expect(crew.done).toHaveLength(2);
  });

  it('is retried if the run fails', async () => {
    const { time, crew } = new World();
    const again: JobOptions = { ...HOURLY, retries: 1 };
    crew.work = () => {
      throw new Error('no paper');
    };
    const a = crew.start('a', again);
    await time.advance(1_000);
    await time.settled(jobOf(a, again).trigger());
    await time.advance(5 * MINUTE);
    expect(crew.done).toHaveLength(2);
    expect(new Set(crew.ticks).size).toBe(1);
    await time.settled(jobOf(a, again).pause());
    await time.settled(jobOf(a, again).trigger());
    await time.advance(5 * MINUTE);
    expect(crew.done).toHaveLength(4);
  });

  it('runs in another process if the first process closes before its start of the run is confirmed', async () => {
    for (const kind of ['lose-answer', 'lose-request'] as const) {
      const { world, time, crew, a } = await withRunningJob(1_000, HOURLY);
      const op = adminTools(world);
      world.injectOnce(on('a', 'replace', 'report'), { kind, after: 1_000 });
      const { now } = must(await time.settled(findJob(op.casContext, 'report')));
      await time.settled(requestRun(op.casContext, 'report', { id: 'x', at: now() }));
      await time.advance(500);
      // Process `a` closes before its write is confirmed. So `a` undoes the start of the run and restores the trigger
      // request. Process `b` can then run the job.
      const closing = a.close();
      await time.advance(1_000);
      crew.start('b', HOURLY);
      await time.settled(closing);
      await time.advance(5_000);
      expect(crew.done.map(({ by }) => by)).toEqual(['b']);
    }
  });
});

describe('a start that is rolled back', () => {
  it.each<[string, (b: VirtualProcess) => Promise<unknown>]>([
    ['a pause', (b) => jobOf(b, HOURLY).pause()],
    [
      'a new schedule',
      (b) => Promise.resolve(void jobOf(b, { ...HOURLY, cron: '30 * * * *' }).run(() => undefined)),
    ],
  ])('leaves its tick listed as unfinished after %s, which skips that tick', async (_, act) => {
    const { world, time, crew, a } = await withRunningJob(1_000, HOURLY);
    const tick = '2026-01-01T01:00:00.000Z';
    world.injectOnce(on('a', 'replace', 'report'), { kind: 'lose-answer', after: 3_000 });
    await time.advance(Date.parse(tick) - wallTimeOf(time) + 1_500);
    const b = world.process('b');
    await time.settled(act(b));
    await time.advance(100);
    await time.settled(a.close());
    await time.settled(jobOf(b, HOURLY).resume());
    await time.advance(MINUTE);
    expect(crew.done).toEqual([]);
    const { unfinishedTicks } = await time.settled(jobOf(b, HOURLY).status());
    expect(unfinishedTicks).toEqual([{ tick, outcome: 'stopped' }]);
  });
});

describe('the caller that triggers a job', () => {
  const ask = async (
    crew: JobRunners,
    meanwhile?: (before: Lease) => void,
  ): Promise<RequestOutcome> => {
    const { world } = crew;
    const { casContext } = adminTools(world);
    const { now, record } = must(await world.time.settled(findJob(casContext, 'report')));
    const request = { id: 'x', at: now() };
    const open = must(await world.time.settled(requestRun(casContext, 'report', request)));
    meanwhile?.(record.lease);
    return world.time.settled(awaitRun(casContext, record.lease, open), 70_000);
  };

  it('learns which process runs the job', async () => {
    const { crew } = await withRunningJob(1_000, HOURLY);
    expect(await ask(crew)).toMatchObject({ kind: 'began', run: { process: 'a' } });
  });

  it('gets "not-begun" if no process starts the run, and the trigger is removed', async () => {
    const { time, crew, a } = await withRunningJob(1_000, HOURLY);
    await time.settled(a.close());
    expect(await ask(crew)).toEqual({ kind: 'not-begun' });
    expect(crew.annotation('request')).toBeUndefined();
    crew.start('b', HOURLY);
    await time.advance(10_000);
    expect(crew.done).toEqual([]);
  });

  it.each(['deleted', 'replaced'])('gets "missing" if the Lease is %s', async (how) => {
    const { world, time, crew, a } = await withRunningJob(1_000, HOURLY);
    await time.settled(a.close());
    const outcome = await ask(crew, (before) => {
      world.store.removeByHand('report');
      if (how === 'replaced') world.store.create(before);
    });
    expect(outcome).toEqual({ kind: 'missing' });
  });

  it('gets "not-begun" if another caller withdraws the request', async () => {
    const { world, time, crew, a } = await withRunningJob(1_000, HOURLY);
    await time.settled(a.close());
    const annotations = { 'schedule.leasehold.dev/request': null };
    const outcome = await ask(crew, () => world.store.editByHand('report', { annotations }));
    expect(outcome).toEqual({ kind: 'not-begun' });
  });

  it('shares a single run with other callers that trigger the job at the same time', async () => {
    const { world, time, crew, a } = await withRunningJob(1_000, HOURLY);
    a.host.pause();
    const { casContext } = adminTools(world);
    const { now } = must(await time.settled(findJob(casContext, 'report')));
    const asked = ['x', 'y'].map((id) => requestRun(casContext, 'report', { id, at: now() }));
    const ids = (await time.settled(Promise.all(asked))).map((request) => request?.id);
    expect(new Set(ids).size).toBe(1);
    a.host.resume();
    await time.advance(10_000);
    expect(crew.done).toHaveLength(1);
  });

  it('gets ABORTED when its signal aborts, and CLOSED when the client closes', async () => {
    const { time, crew } = new World();
    const a = crew.start('a', HOURLY);
    a.host.cut = true;
    const signal = AbortSignal.abort();
    const given = rejection(jobOf(a, HOURLY).pause({ signal }));
    expect(await time.settled(given)).toMatchObject({ code: 'ABORTED' });
    const closed = rejection(jobOf(a, HOURLY).trigger());
    await time.advance(1_000);
    await time.settled(a.close());
    expect(await time.settled(closed)).toMatchObject({ code: 'CLOSED' });
  });
});
