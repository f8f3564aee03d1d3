import { describe, expect, it } from 'vitest';
import { withEnd } from '../../../src/protocol/schedule-writes.ts';
import { parseSchedule, startOf } from '../../../src/protocol/schedule.ts';
import { pause } from '../../../src/util/clock.ts';
import { MINUTE, must, on, sleep } from '../support/world/helpers.ts';
import { JobReplicas } from '../support/world/job-replicas.ts';
import { UNTIL_FIRST_MS } from '../support/world/job-runners.ts';
import { World } from '../support/world/world.ts';

const SKIP = { catchUp: 'skip' } as const;
const night = (day: number): string => `2026-01-0${day}T01:00:00.000Z`;

/** The first night runs, and then no replica is left. */
async function afterFirstNight(options = {}): Promise<JobReplicas> {
  const replicas = new JobReplicas();
  const first = replicas.start(options);
  await replicas.advanceTo('01T01:01');
  await replicas.stop(first);
  return replicas;
}

/** Starts three replicas, and replaces one of them. */
async function deploy(replicas: JobReplicas, options = {}): Promise<void> {
  const [first] = [1, 2, 3].map(() => replicas.start(options));
  await replicas.cluster.advance('1m');
  await replicas.replace(must(first), options);
}

describe('a tick of a job with default options', () => {
  it('runs late after an outage of the API server', async () => {
    const replicas = new JobReplicas();
    const processes = [replicas.start().process, replicas.start().process];
    await replicas.advanceTo('01T00:59:50');
    for (const process of processes) process.disconnect();
    await replicas.cluster.advance('90s');
    for (const process of processes) process.reconnect();
    await replicas.advanceTo('01T01:05');
    expect(replicas.ticks).toEqual(['01T01:00']);
    expect(replicas.losses()).toEqual([]);
  });

  it('runs late if no replica was up', async () => {
    const replicas = await afterFirstNight();
    await replicas.advanceTo('02T09:00');
    await deploy(replicas);
    expect(replicas.ticks).toEqual(['01T01:00', '02T01:00']);
    expect(replicas.losses()).toEqual([]);
  });

  it('is reported once if a later tick is caught up instead', async () => {
    const replicas = await afterFirstNight();
    await replicas.advanceTo('04T09:00');
    await deploy(replicas);
    expect(replicas.ticks).toEqual(['01T01:00', '04T01:00']);
    expect(replicas.losses()).toMatchObject([
      { type: 'tick-missed', reason: 'late', firstTick: night(2), tick: night(3) },
    ]);
  });

  it('does not run if it is older than the job', async () => {
    const replicas = new JobReplicas();
    await replicas.advanceTo('02T09:00');
    await deploy(replicas);
    expect([...replicas.ticks, ...replicas.losses()]).toEqual([]);
  });
});

describe("a tick without replicas under catchUp: 'skip'", () => {
  it.each([SKIP, {}, { cron: '0 2 * * *' }])(
    'is reported once, and is not caught up by replicas with %j',
    async (options) => {
      const replicas = await afterFirstNight(SKIP);
      await replicas.advanceTo('02T09:00');
      await deploy(replicas, options);
      expect(replicas.ticks).toEqual(['01T01:00']);
      expect(replicas.losses()).toMatchObject([{ type: 'tick-missed', reason: 'late' }]);
    },
  );

  it('stays skipped if the default is deployed later', async () => {
    const replicas = await afterFirstNight(SKIP);
    await replicas.advanceTo('02T09:00');
    await replicas.replace(await replicas.replace(replicas.start(SKIP)), { cron: '0 2 * * *' });
    expect(replicas.ticks).toEqual(['01T01:00']);
    expect(replicas.losses()).toMatchObject([{ tick: night(2) }]);
  });

  it('does not keep the default from catching up on the first tick after its deployment', async () => {
    const replicas = await afterFirstNight(SKIP);
    await replicas.advanceTo('02T09:00');
    const next = replicas.start();
    await replicas.cluster.advance('1s');
    await replicas.stop(next);
    await replicas.advanceTo('03T09:00');
    await deploy(replicas);
    expect(replicas.ticks).toEqual(['01T01:00', '03T01:00']);
  });
});

describe('a run whose process is killed', () => {
  async function killed(options = {}): Promise<JobReplicas> {
    const replicas = new JobReplicas({ ttl: 15_000, atMost: '20h', ...options });
    const { process } = replicas.start({ isSlow: true });
    await replicas.advanceTo('01T01:00:01');
    replicas.start();
    replicas.start();
    await replicas.advanceTo('01T01:03');
    expect(replicas.losses()).toEqual([]);
    process.crash();
    return replicas;
  }

  it.each([
    [{}, 1],
    [{ retries: 1 }, 2],
    [{ cron: '0,3 1 * * *' }, 2],
  ])('is reported once within two minutes, with %j', async (options, runs) => {
    const replicas = await killed(options);
    await replicas.advanceTo('01T01:05');
    const lost = { type: 'run-failed', outcome: 'lost', tick: night(1) };
    expect(replicas.losses()).toMatchObject([lost]);
    await deploy(replicas, options);
    expect(replicas.losses()).toHaveLength(1);
    expect(replicas.ticks).toHaveLength(runs);
  });

  it('makes its job count as failing long before atMost', async () => {
    const replicas = await killed();
    await replicas.advanceTo('01T01:05');
    expect(replicas.problems()).toMatchObject([{ kind: 'failing' }]);
  });

  it.each(['lose-answer', 'lose-request', undefined] as const)(
    'is reported once if the operator has recorded the loss, with the fault %s',
    async (kind) => {
      const { world, time, crew } = new World();
      const hourly = { cron: '17 * * * *', atMost: '30m' };
      crew.work = () => sleep(world, 10 * MINUTE);
      const a = crew.start('a', hourly);
      await time.advance(UNTIL_FIRST_MS + 1_000);
      a.crash();
      const b = crew.start('b', hourly);
      await time.advance(1_000);
      const record = parseSchedule(must(world.store.peek('report')));
      const end = { ended: b.host.wall(), outcome: 'lost', message: undefined } as const;
      world.store.replace(withEnd(record, { ...startOf(must(record.run)), ...end }, end.ended));
      if (kind) world.injectOnce(on('b', 'replace', 'report'), { kind, after: 1_000 });
      await time.advance(90_000);
      const c = crew.start('c', hourly);
      await time.advance(5 * MINUTE);
      expect([b, c].map((one) => one.eventsOf('run-failed').length)).toEqual([1, 0]);
    },
  );

  it('is not retried by a replica that starts after the time for retries', async () => {
    const replicas = new JobReplicas({ ttl: 15_000, retries: 1 });
    const { process } = replicas.start({ isSlow: true });
    await replicas.advanceTo('01T01:00:01');
    process.crash();
    await replicas.advanceTo('01T09:00');
    replicas.start();
    await replicas.advanceTo('01T09:05');
    expect(replicas.losses()).toMatchObject([{ outcome: 'lost' }]);
    expect(replicas.ticks).toHaveLength(1);
  });
});

it('a complete run that was taken for lost gets its outcome when its process reconnects', async () => {
  const replicas = new JobReplicas({ ttl: 15_000 });
  const { job, process } = replicas.create();
  void job.run(() => pause(process.leasehold.clock, 3_000));
  await replicas.advanceTo('01T01:00:01');
  replicas.start();
  process.disconnect();
  await replicas.advanceTo('01T01:05');
  expect(replicas.record().last).toMatchObject({ outcome: 'lost' });
  process.reconnect();
  await replicas.advanceTo('01T01:08');
  expect(replicas.record()).toMatchObject({ last: { outcome: 'done' }, earlier: [] });
});
