import { describe, expect, it } from 'vitest';
import { EMPTY_POD_CONTEXT } from '../../../src/dashboard/server/pod-context.ts';
import { findProblems } from '../../../src/dashboard/server/problems.ts';
import { TestCluster } from '../../../src/testing/index.ts';
import { MINUTE, must, outcomeOf } from '../support/world/helpers.ts';
import { JobReplicas } from '../support/world/job-replicas.ts';

/** Two replicas of a job of each minute. The run of 0:17 ignores its signal until `unblock` is called. Returns at 0:18:10. */
async function overrunning(catchUp: 'last' | 'skip' = 'last') {
  const statement: PromiseWithResolvers<void> = Promise.withResolvers();
  const replicas = new JobReplicas({ every: '1m', atMost: '30s', ttl: 15_000, catchUp });
  const first = replicas.start({ work: () => statement.promise });
  await replicas.advanceTo('01T00:17:01');
  replicas.start();
  await replicas.advanceTo('01T00:18:10');
  const exits = () => first.process.events.filter(({ type }) => type === 'exiting');
  return { replicas, first, exits, unblock: statement.resolve };
}

describe('work that overruns atMost', () => {
  it.each([
    ['last', ['01T00:17', '01T00:21'], 3],
    ['skip', ['01T00:17'], 4],
  ] as const)(
    'keeps its run, and lists the ticks that it blocks, with catchUp %s',
    async (catchUp, ran, missed) => {
      const { replicas, exits, unblock } = await overrunning(catchUp);
      await replicas.advanceTo('01T00:21:40');
      expect(replicas.ticks).toEqual(['01T00:17']);
      expect(replicas.losses()).toContainEqual(expect.objectContaining({ reason: 'running' }));
      unblock();
      await replicas.cluster.advance('5s');
      expect([replicas.ticks, exits()]).toEqual([ran, []]);
      const unfinished = await replicas.unfinished();
      expect(unfinished.filter((tick) => tick.endsWith('missed'))).toHaveLength(missed);
      expect(unfinished.at(-1)).toBe('01T00:17 timed-out');
    },
  );

  it('is named by doctor and the dashboard, and its warning promises no overlap', async () => {
    const { replicas, first } = await overrunning();
    const { cause, remedy } = must(replicas.problems()[0]);
    expect(cause).toMatch(/in process replica1 is still running \d+s after atMost/);
    expect(remedy[0].text).toContain('restart replica1');
    expect(findProblems(replicas.snapshot(), EMPTY_POD_CONTEXT)).toMatchObject([
      { state: 'overrun' },
    ]);
    expect(first.process.events).toContainEqual(
      expect.objectContaining({ type: 'work-stuck', isHeld: true }),
    );
    first.process.crash();
    await replicas.cluster.advance('1m');
    expect([replicas.ticks.length > 1, replicas.problems()]).toEqual([true, []]);
  });

  it(
    'ends its process after 15 minutes, and another replica continues',
    { tags: 'long' },
    async () => {
      const { replicas, exits } = await overrunning();
      await replicas.advanceTo('01T00:32:30');
      expect([replicas.ticks, exits()]).toEqual([['01T00:17'], []]);
      await replicas.cluster.advance('5s');
      expect([replicas.ticks.length, exits().length]).toEqual([1, 1]);
      await replicas.advanceTo('01T00:34:01');
      expect(replicas.ticks.at(-1)).toBe('01T00:34');
    },
  );

  it('ends its process within 5 s of a shutdown', async () => {
    const { replicas, first, exits } = await overrunning();
    void first.process.leasehold.close();
    await replicas.cluster.advance('4500ms');
    expect([replicas.ticks.length, exits().length]).toEqual([1, 1]);
  });

  it.each(['01T00:18:10', '01T00:18:30'])(
    'ends its process before the next run if it is cut off at %s',
    async (at) => {
      const { replicas, first, exits } = await overrunning();
      await replicas.advanceTo(`${at}.100`);
      first.process.disconnect();
      while (exits().length === 0 && replicas.ticks.length === 1)
        await replicas.cluster.advance('100ms');
      expect([replicas.ticks.length, exits().length]).toEqual([1, 1]);
    },
  );

  it('ends its process before the next run if the higher limit cannot be stored', async () => {
    const replicas = new JobReplicas({ every: '1m', atMost: '65s' });
    const { process } = replicas.start({ work: () => new Promise(() => undefined) });
    await replicas.advanceTo('01T00:18:04');
    process.disconnect();
    await replicas.advanceTo('01T00:18:10');
    expect(process.events).toContainEqual(expect.objectContaining({ type: 'exiting' }));
  });

  it('causes no extra write if it stops promptly', async () => {
    const replicas = new JobReplicas({ every: '1m', atMost: '30s', isSlow: true });
    replicas.start();
    await replicas.advanceTo('01T00:17:29');
    let writes = 0;
    replicas.cluster.handler.store.subscribe(({ object }) => {
      if (object.metadata.name === 'report') writes += 1;
    });
    await replicas.cluster.advance('10s');
    expect([writes, replicas.record().last?.outcome]).toEqual([1, 'timed-out']);
  });
});

describe('work of tryRun() that overruns atMost', () => {
  it('keeps its run, and no replica exits', async () => {
    const replicas = new JobReplicas({ every: '1m', atMost: '30s', ttl: 15_000 });
    const first = replicas.create({ work: (_, sleep) => sleep(4 * MINUTE) });
    const other = replicas.create();
    await replicas.advanceTo('01T00:17:01');
    const outcome = outcomeOf(first.job.tryRun(first.work));
    await replicas.advanceTo('01T00:20:01');
    expect(await replicas.cluster.settled(other.job.tryRun(other.work))).toBeUndefined();
    expect(await replicas.cluster.settled(outcome)).toBe('TIMEOUT');
    expect(first.process.events.map(({ type }) => type)).not.toContain('exiting');
    await replicas.cluster.settled(other.job.tryRun(other.work));
    expect(replicas.ticks).toEqual(['01T00:17', '01T00:21']);
  });

  it('ends its process within 5 s if exitOnStuckWork is set', async () => {
    await using cluster = new TestCluster();
    const { leasehold, events } = cluster.process('cronjob', { exitOnStuckWork: true });
    const job = leasehold.job('report', { every: '1h', atMost: '1m' });
    void outcomeOf(job.tryRun(() => new Promise(() => undefined)));
    await cluster.advance('65s');
    expect(events).toContainEqual(expect.objectContaining({ type: 'exiting' }));
  });
});
