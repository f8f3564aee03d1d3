import { expect, test } from 'vitest';
import { Diagnosis } from '../../../src/inspect/diagnosis.ts';
import { factsOf } from '../../../src/inspect/facts.ts';
import { Snapshot } from '../../../src/inspect/snapshot.ts';
import { cachedJob, worstProblems } from '../../../src/operator/cache/cached-job.ts';
import { rewind } from '../../../src/primitives/schedule/pause-and-trigger.ts';
import { parseSchedule } from '../../../src/protocol/schedule.ts';
import { unfinishedOf } from '../../../src/protocol/unfinished-ticks.ts';
import { described } from '../support/leases.ts';
import { MINUTE, must } from '../support/world/helpers.ts';
import { carryOut } from '../support/world/remedies.ts';
import { peek } from '../support/world/tools.ts';
import { World } from '../support/world/world.ts';

test.each(['last', 'skip'] as const)(
  'a job with catchUp %s that waits for a future tick is reported, and runs again after the remedy',
  async (catchUp) => {
    const world = new World();
    const { time, controlPlane } = world;
    const setSkew = (skew: number): void => {
      for (const server of controlPlane.servers) server.skew = skew;
    };
    const snapshot = () => new Snapshot([factsOf(peek(world, 'x'))], controlPlane.wall());
    const problems = () => new Diagnosis(snapshot()).of(must(snapshot().facts[0]));
    const ticks: number[] = [];
    for (const { schedules } of [world.a, world.b]) {
      const job = schedules.job('x', { every: '1m', atMost: '10s', catchUp });
      void job.run(({ tick }) => void ticks.push(tick.getTime()));
    }
    await time.advance(2 * MINUTE);
    const before = ticks.splice(0);
    setSkew(8 * 60 * MINUTE);
    await time.advance(2 * MINUTE);
    setSkew(0);
    ticks.length = 0;
    await time.advance(5 * MINUTE);

    expect(ticks).toEqual([]);
    expect(problems()).toMatchObject([{ kind: 'ahead' }]);
    expect(described(snapshot())).toContainEqual(expect.stringMatching(/^Next +in 7h/));
    expect(world.a.eventsOf('job-ahead')).toHaveLength(1);
    const metrics = worstProblems([must(cachedJob(peek(world, 'x')))], controlPlane.wall());
    expect([...metrics]).toMatchObject([{ kind: 'ahead' }]);

    await time.settled(carryOut(world, must(problems()[0]).remedy[0]));
    await time.advance(3 * MINUTE);
    expect(ticks).toHaveLength(3);
    expect(Math.min(...ticks)).toBeGreaterThan(Math.max(...before));
    expect(problems()).toEqual([]);
    const { through } = unfinishedOf(parseSchedule(peek(world, 'x')));
    expect(through).toBe(ticks.at(-1));
  },
);

test.each([
  ['ahead', 8.5 * 60 * MINUTE],
  ['behind', -8.5 * 60 * MINUTE],
])(
  'a sleeping job runs its next tick on time after the correction of an API server whose clock was %s',
  async (_, skew) => {
    const world = new World();
    const { time, controlPlane, a, b } = world;
    const HOUR = 60 * MINUTE;
    await time.advance(HOUR - (controlPlane.wall() % HOUR) + 40 * MINUTE);
    for (const server of controlPlane.servers) server.skew = skew;
    const delays: number[] = [];
    void a.schedules
      .job('x', { every: '1h', atMost: '10s' })
      .run(({ tick }) => void delays.push(controlPlane.wall() - tick.getTime()));
    await time.advance(HOUR);
    for (const server of controlPlane.servers) server.skew = 0;
    if (skew > 0) await time.settled(rewind(b.casContext, 'x', controlPlane.wall()));
    await time.advance(10 * MINUTE);
    delays.length = 0;

    await time.advance(15 * MINUTE);
    expect(delays).toHaveLength(1);
    expect(delays[0]).toBeLessThan(2_000);
  },
);

test('a rewind lets no tick overlap the run in progress', async () => {
  const world = new World();
  const { time, controlPlane, a, b } = world;
  const options = { every: '1m', atMost: '1h' } as const;
  for (const server of controlPlane.servers) server.skew = 8 * 60 * MINUTE;
  void a.schedules.job('x', options).tryRun(() => new Promise(() => undefined));
  await time.advance(1_000);
  for (const server of controlPlane.servers) server.skew = 0;
  expect(await time.settled(rewind(b.casContext, 'x', controlPlane.wall()))).toBe('changed');
  await time.advance(2 * MINUTE);
  expect(await time.settled(b.schedules.job('x', options).tryRun(() => 'ran'))).toBeUndefined();
  expect(parseSchedule(peek(world, 'x')).run?.process).toBe('a');
});
