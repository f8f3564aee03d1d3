import { beforeEach, describe, expect, test } from 'vitest';
import { noResponse } from '../../../src/kube/outcome.ts';
import { podLockNotices } from '../../../src/operator/events/pod-lock-notices.ts';
import { failures, intercept, type TestOperator } from '../operator/operator-world.ts';
import { JobLockWorld, refused, SCOPE } from './job-lock-world.ts';
import { GRACE_MS, noticesAbout } from './pod-lock-world.ts';
import { must } from '../support/world/helpers.ts';

const POLL_MS = 2_100;

let world: JobLockWorld;
let operator: TestOperator;

beforeEach(async () => {
  world = new JobLockWorld();
  operator = await world.operate();
});

const tokenOf = (name: string) => BigInt(must(world.podNamed(name).fence));

/** The Pod `job-1` gets the lock, and the Pod `next` waits. */
async function holdingJob(options = {}, spec = {}): Promise<void> {
  world.job('job', { ...SCOPE, ...options }, spec);
  await world.podsOfJobs('job-1');
  await world.gated('next', options);
}

describe('a Job with scope: job', () => {
  const ENDS: [string, () => unknown][] = [
    ['complete', () => world.finish('job')],
    ['failed', () => world.finish('job', 'Failed')],
    ['suspended', () => (must(world.jobs.get('job')).spec.suspend = true)],
    ['deleted', () => world.jobs.delete('job')],
    ['replaced', () => world.job('job')],
  ];

  test(
    'keeps the lock through the longest backoff, and gives its retry a higher token',
    { tags: 'long' },
    async () => {
      await holdingJob();
      await world.runAndFail('job-1');
      await world.time.advance(600_000);
      await world.podsOfJobs('job-2');
      expect(world.ungated()).toEqual(['job-2']);
      expect(world.entries()).toEqual(['job-2', 'next']);
      expect(tokenOf('job-2')).toBeGreaterThan(tokenOf('job-1'));
      expect(noticesAbout(operator, 'next')[0]).toContain('held by Job job');
      expect(failures(operator.reports)).toEqual([]);
    },
  );

  test.each(ENDS)('releases the lock if it is %s between two Pods', async (_, end) => {
    await holdingJob();
    await world.runAndFail('job-1');
    end();
    await world.time.advance(POLL_MS);
    expect(world.ungated()).toEqual(['next']);
  });

  test.each(ENDS)('that is %s keeps the lock until its Pod has ended', async (_, end) => {
    await holdingJob({}, { parallelism: 2 });
    await world.start('job-1');
    end();
    await world.time.advance(60_000);
    expect(world.ungated()).toEqual(['job-1']);
    await world.exit('job-1');
    expect(world.ungated()).toEqual(['next']);
  });

  test('does not pass its hold to a new Job of the same name', async () => {
    await holdingJob({}, { parallelism: 2 });
    world.job('job', SCOPE, { parallelism: 2 });
    await world.podsOfJobs('job-2');
    expect(world.entries()).toEqual(['job-1', 'next', 'job-2']);
  });

  test.each([
    ['creates no Pod', false],
    ['cannot be read', true],
  ])('that %s loses the lock after 11 minutes', { tags: 'long' }, async (_, isForbidden) => {
    await holdingJob();
    intercept(operator.requests, ({ path }, send) =>
      isForbidden && path.includes('/jobs/') ? Promise.resolve(refused(403, 'Forbidden')) : send(),
    );
    await world.start('job-1');
    await world.remove('job-1');
    await world.time.advance(GRACE_MS + 655_000);
    expect(world.ungated()).toEqual([]);
    await world.time.advance(10_000);
    expect(world.ungated()).toEqual(['next']);
    expect(
      operator.reports.flatMap(podLockNotices).filter(({ subject }) => subject.kind === 'Job'),
    ).toMatchObject([
      { subject: { name: 'job' }, notice: { reason: 'LockAcquired' } },
      { subject: { name: 'job' }, notice: { type: 'Warning', reason: 'LockReleased' } },
    ]);
  });

  test('continues in a paused lock, which nobody gets afterwards', async () => {
    await holdingJob();
    await world.resizeTo('database', 0);
    await world.runAndFail('job-1');
    await world.podsOfJobs('job-2');
    world.finish('job', 'Failed');
    await world.runAndFail('job-2');
    expect(world.entries()).toEqual(['next']);
    expect(world.ungated()).toEqual([]);
  });

  test('keeps exactly one permit of a semaphore', async () => {
    await holdingJob({ permits: '2' }, { parallelism: 2 });
    await world.gated('last', { permits: '2' });
    await world.podsOfJobs('job-2');
    expect(world.ungated()).toEqual(['job-1', 'next']);
    await world.runAndFail('job-1');
    expect(world.ungated()).toEqual(['job-2', 'next']);
  });

  test('as a reader retries ahead of a waiting writer', async () => {
    await holdingJob({ mode: 'read' });
    await world.gated('writer');
    await world.runAndFail('job-1');
    await world.remove('next');
    await world.podsOfJobs('job-2');
    expect(world.ungated()).toEqual(['job-2']);
  });

  test('holds a lock of another namespace across its Pods', async () => {
    await world.request({
      method: 'POST',
      path: '/api/v1/namespaces',
      body: { metadata: { name: 'team' } },
    });
    const allowed = { kind: 'done', body: { status: { allowed: true } } };
    intercept(operator.requests, ({ path }, send) =>
      path.endsWith('/subjectaccessreviews') ? Promise.resolve(allowed as never) : send(),
    );
    await holdingJob({ 'lock-namespace': 'team' });
    await world.runAndFail('job-1');
    await world.podsOfJobs('job-2');
    expect(world.ungated()).toEqual(['job-2']);
  });

  test('does not join by a late write after the lock has passed on', async () => {
    await holdingJob();
    await world.runAndFail('job-1');
    const resumed = Promise.withResolvers<undefined>();
    intercept(operator.requests, ({ method }, send) =>
      method === 'PUT' ? resumed.promise.then(send) : send(),
    );
    await world.podsOfJobs('job-2');
    world.finish('job', 'Failed');
    await world.operate();
    resumed.resolve(undefined);
    await world.time.advance(10_000);
    expect(world.ungated()).toEqual(['next']);
  });

  test('keeps its hold if the operator crashes after every write', async () => {
    operator.stop();
    const crashRepeatedly = async () => {
      for (let round = 0; round < 8; round += 1) {
        const { requests, lead, stop } = world.standby();
        let hasCrashed = false;
        intercept(requests, async ({ method, query, body }, send) => {
          if (hasCrashed) return noResponse(new Error('crashed'));
          // Each operator creates its own sessions, so a crash after those would prevent all progress.
          const isSession = JSON.stringify(body ?? {}).includes('locking-pod');
          if (method === 'GET' || query?.dryRun || isSession) return send();
          hasCrashed = true;
          await send();
          return noResponse(new Error('crashed'));
        });
        lead();
        await world.idle();
        stop();
      }
      return world.ungated();
    };
    world.job('job', { ...SCOPE, 'max-wait': '0s' }, { parallelism: 2 });
    await world.podsOfJobs('job-1', 'job-2');
    await world.gated('next');
    expect(await crashRepeatedly()).toEqual(['job-1', 'job-2']);
    expect(tokenOf('job-2')).toBe(tokenOf('job-1'));
    for (const name of ['job-1', 'job-2']) await world.runAndFail(name);
    expect(await crashRepeatedly()).toEqual([]);
    await world.podsOfJobs('job-3');
    expect(await crashRepeatedly()).toEqual(['job-3']);
    await world.runAndFail('job-3');
    world.finish('job', 'Failed');
    expect(await crashRepeatedly()).toEqual(['next']);
  });

  test('gets a warning, and a lock for each Pod, from an operator without Job locks', async () => {
    operator.stop();
    const plain = world.leader({ podLocks: true });
    await holdingJob();
    await world.time.advance(POLL_MS);
    expect(noticesAbout(plain, 'job-1').join()).toMatch(/JobLocksDisabled.*operator.jobLocks/);
    await world.runAndFail('job-1');
    expect(world.ungated()).toEqual(['next']);
  });
});

describe('the parallel Pods of a Job', () => {
  test('have one place in the queue, and then all hold with one token', async () => {
    await world.gated('first');
    operator.stop();
    world.job('job', SCOPE, { parallelism: 20 });
    const names = Array.from({ length: 20 }, (_, index) => `job-${10 + index}`);
    await world.podsOfJobs(...names);
    await world.gated('next');
    await world.operate();
    expect(world.entries()).toEqual(['first', 'job-10', 'next']);
    await world.remove('first');
    expect(world.ungated()).toEqual(names);
    expect(new Set(names.map(tokenOf)).size).toBe(1);
  });

  test('never exceed its parallelism', async () => {
    await holdingJob({}, { parallelism: 2 });
    await world.podsOfJobs('job-2', 'job-3');
    expect(world.ungated()).toEqual(['job-1', 'job-2']);
    await world.runAndFail('job-1');
    expect(world.ungated()).toEqual(['job-2', 'job-3']);
    expect(tokenOf('job-3')).toBe(tokenOf('job-1'));
  });

  test('each keep the lock until they have ended, even if the Job has failed', async () => {
    await holdingJob({}, { parallelism: 2 });
    await world.podsOfJobs('job-2');
    world.finish('job', 'Failed');
    await world.runAndFail('job-2');
    expect(world.ungated()).toEqual(['job-1']);
  });

  test('wait for a terminating Pod, which they may replace', async () => {
    await holdingJob({}, { parallelism: 3 });
    await world.start('job-1');
    await world.remove('job-1', 30);
    await world.podsOfJobs('job-2');
    expect(world.ungated()).toEqual(['job-1']);
    await world.exit('job-1', 'Failed');
    expect(world.ungated()).toEqual(['job-2']);
  });
});

test.each([SCOPE, { 'max-wait': '1m' }])('a Pod without a Job cannot use %j', async (options) => {
  await world.gated('bare', options);
  expect(world.podNamed('bare').invalid).toContain('only for the Pods of a Job');
  expect(world.ungated()).toEqual([]);
});

test('an owner reference cannot inject keys into a lock entry', async () => {
  world.job('job', SCOPE, {}, { uid: 'x until=ready' });
  await world.podsOfJobs('job-1');
  expect(world.podNamed('job-1').invalid).toContain('only for the Pods of a Job');
});
