import { beforeEach, describe, expect, test } from 'vitest';
import { noResponse } from '../../../src/kube/outcome.ts';
import { podLockNotices } from '../../../src/operator/events/pod-lock-notices.ts';
import { SkippedRuns } from '../../../src/operator/metrics/skipped-runs.ts';
import { intercept, type TestOperator } from '../operator/operator-world.ts';
import { JobLockWorld, refused, SCOPE } from './job-lock-world.ts';
import { noticesAbout } from './pod-lock-world.ts';

const ACQUIRED = 'leasehold.dev/LockAcquired';
const NO_WAIT = { 'max-wait': '0s' };
const SKIP = { ...NO_WAIT, 'on-timeout': 'skip' };
const ownerReferences = [
  { apiVersion: 'batch/v1', kind: 'CronJob', name: 'backup', uid: 'uid', controller: true },
];
const SCHEDULED = {
  ownerReferences,
  annotations: { 'batch.kubernetes.io/cronjob-scheduled-timestamp': 'now' },
};
const MANUAL = { ownerReferences, annotations: { 'cronjob.kubernetes.io/instantiate': 'manual' } };

let world: JobLockWorld;
let operator: TestOperator;

beforeEach(async () => {
  world = new JobLockWorld();
  operator = await world.operate();
});

async function submit(options: Record<string, string>, metadata = {}, name = 'job') {
  const job = world.job(name, options, {}, metadata);
  await world.podsOfJobs(`${name}-1`);
  return job;
}

const messageOf = (name: string) => world.jobs.get(name)?.status.conditions[0]?.message;

/** Delays the operator's writes to Jobs. The returned function delivers them. */
function delayJobWrites() {
  const { promise, resolve } = Promise.withResolvers<undefined>();
  intercept(operator.requests, ({ method, path }, send) =>
    method !== 'GET' && path.includes('/jobs/') ? promise.then(send) : send(),
  );
  return () => {
    resolve(undefined);
    return world.time.advance(10_000);
  };
}

describe('a Job with max-wait', () => {
  test('fails after that time with its lock and holder, even if the operator restarts', async () => {
    await submit(SCOPE, {}, 'migrate');
    const job = await submit({ 'max-wait': '10m' });
    await world.time.advance(300_000);
    operator.stop();
    await world.operate();
    await world.time.advance(299_000);
    expect(job.status.conditions).toEqual([]);
    await world.time.advance(3_000);
    const message = expect.stringMatching(
      /10 ?m.*waiting for lock database, held by Job migrate$/,
    ) as unknown;
    expect(job.status.conditions).toMatchObject([
      { type: 'FailureTarget', reason: 'LockWaitTimeout', message },
    ]);
  });

  test('of 0s gets a free permit, however many Jobs arrive together', async () => {
    operator.stop();
    const names = Array.from({ length: 30 }, (_, index) => `job${index}`);
    for (const name of names) await submit({ ...SCOPE, ...NO_WAIT, permits: '15' }, {}, name);
    await world.operate();
    expect(names.map((name) => world.conditionsOf(name).join())).toEqual(
      names.map((_, index) => (index < 15 ? ACQUIRED : 'FailureTarget')),
    );
  });

  test('of 0s gets the lock of a Job that has just finished', async () => {
    await submit(SCOPE, {}, 'migrate');
    await world.runAndFail('migrate-1');
    world.finish('migrate', 'Failed');
    await submit(NO_WAIT);
    expect(world.ungated()).toEqual(['job-1']);
  });

  test('of 0s gets the lock of a crashed process that has blocked an earlier Job', async () => {
    const app = world.process('app', '');
    await world.time.settled(app.leasehold.lock('database').acquire());
    world.crash(app);
    await submit(NO_WAIT, {}, 'earlier');
    expect(world.conditionsOf('earlier')).toEqual(['FailureTarget']);
    await world.remove('earlier-1');
    await world.time.advance(60_000);
    await submit(NO_WAIT);
    expect(world.ungated()).toEqual(['job-1']);
  });

  test('only on its Pod is not written to, and gets its lock', async () => {
    await world.gated('holder');
    await submit({});
    await world.editPod('job-1', { annotations: { 'leasehold.dev/max-wait': '0s' } });
    await world.time.advance(60_000);
    await world.remove('holder');
    expect(world.ungated()).toEqual(['job-1']);
    expect(world.conditionsOf('job')).toEqual([]);
  });

  test('does not start late after an outage of the operator', async () => {
    await world.gated('holder');
    await submit({ 'max-wait': '1m' });
    operator.stop();
    await world.time.advance(100_000);
    await world.runAndFail('holder');
    await world.operate();
    expect(world.ungated()).toEqual([]);
    expect(world.conditionsOf('job')).toEqual(['FailureTarget']);
    expect(messageOf('job')).toContain('the operator was absent');
  });

  test('does not start late because a slow response shows an old time', async () => {
    await world.gated('holder');
    await submit({ 'max-wait': '10s' });
    intercept(operator.requests, async ({ method, path }, send) => {
      const response = await send();
      if (method === 'GET' && path.includes('/jobs/'))
        await new Promise<void>((resolve) => world.time.schedule(45_000, resolve));
      return response;
    });
    await world.remove('holder');
    await world.time.advance(200_000);
    expect(world.conditionsOf('job')).toEqual(['FailureTarget']);
  });

  test('of 0s gets the lock of the run that it replaces', async () => {
    await submit(SCOPE, {}, 'old');
    await world.start('old-1');
    world.jobs.delete('old');
    await submit(SKIP, SCHEDULED);
    await world.remove('old-1', 30);
    await world.time.advance(15_000);
    await world.exit('old-1', 'Failed');
    expect(world.ungated()).toEqual(['job-1']);
  });

  test('times out 30 s late behind a holder that does not stop', async () => {
    await world.gated('holder');
    await world.start('holder');
    await world.remove('holder', 600);
    await submit(NO_WAIT);
    await world.time.advance(33_000);
    expect(messageOf('job')).toMatch(/held by Pod holder: a holder is still terminating$/);
  });

  test('times out on time behind a holder whose ungating is rejected', async () => {
    intercept(operator.requests, ({ method, path, query }, send) =>
      method === 'PATCH' && path.endsWith('/pods/holder') && !query?.dryRun
        ? Promise.resolve(refused(400, 'BadRequest'))
        : send(),
    );
    await world.gated('holder');
    await submit({ 'max-wait': '10s' });
    await world.time.advance(12_000);
    expect(messageOf('job')).toMatch(/held by Pod holder$/);
  });

  test('times out on time behind an orphaned holder, which keeps running', async () => {
    await submit(SCOPE, {}, 'old');
    await world.start('old-1');
    await world.editPod('old-1', { ownerReferences: null });
    world.jobs.delete('old');
    await submit(NO_WAIT);
    expect(messageOf('job')).toMatch(/held by Job old$/);
  });

  test('that is deleted under a finalizer gives way, and fails so that its Pod is deleted', async () => {
    await world.gated('holder');
    const job = await submit({ 'max-wait': '1h' });
    await world.gated('next');
    Object.assign(job.metadata, { deletionTimestamp: '2026-01-01T00:00:00Z' });
    await world.remove('holder');
    expect(world.ungated()).toEqual(['next']);
    expect(messageOf('job')).toBe('the Job was deleted while it waited for lock database');
    await world.time.advance(15_000);
    expect(noticesAbout(operator, 'job-1').at(-1)).toContain('suspended, finished or deleted');
  });

  test.each([
    ['start', false],
    ['timeout', true],
  ])('is retried with backoff if a webhook drops the condition of its %s', async (_, isHeld) => {
    if (isHeld) await world.gated('holder');
    let writes = 0;
    let isDropped = true;
    intercept(operator.requests, ({ method, path, body }, send) => {
      // The limit ends a hot loop, which would otherwise stop virtual time.
      if (isDropped && method === 'PATCH' && path.includes('/jobs/') && (writes += 1) < 100)
        Object.assign(body as object, { status: { conditions: [] } });
      return send();
    });
    await submit(NO_WAIT);
    await world.time.advance(10_000);
    expect(writes).toBeLessThan(20);
    const events = operator.reports.flatMap(podLockNotices).map(({ notice }) => notice.message);
    expect(events.join()).toContain('exempt the operator from mutating admission');
    isDropped = false;
    await world.time.advance(40_000);
    expect(world.conditionsOf('job')).toHaveLength(1);
  });

  test('never starts a Pod that it has orphaned', async () => {
    await world.gated('holder');
    await submit({ 'max-wait': '1m' });
    await world.gated('next');
    await world.editPod('job-1', { ownerReferences: null });
    await world.time.advance(100_000);
    await world.remove('holder');
    expect(world.ungated()).toEqual(['next']);
  });

  test("times out 30 s late behind another controller's gate", async () => {
    world.job('job', NO_WAIT);
    world.otherGates.push({ name: 'kueue.x-k8s.io/admission' });
    await world.podsOfJobs('job-1');
    await world.time.advance(25_000);
    expect(world.conditionsOf('job')).toEqual([]);
    await world.time.advance(10_000);
    expect(world.conditionsOf('job')).toEqual(['FailureTarget']);
  });

  test('times out in a paused lock', async () => {
    await world.resizeTo('database', 0);
    await submit(NO_WAIT);
    expect(world.conditionsOf('job')).toEqual(['FailureTarget']);
  });

  test('times out 30 s late if the operator cannot queue it', async () => {
    intercept(operator.requests, ({ method }, send) =>
      method === 'POST' ? Promise.resolve(refused(403, 'Forbidden')) : send(),
    );
    await submit(NO_WAIT);
    await world.time.advance(25_000);
    expect(world.conditionsOf('job')).toEqual([]);
    await world.time.advance(10_000);
    expect(world.conditionsOf('job')).toEqual(['FailureTarget']);
  });

  test('does not learn the holder of a lock that it may not use', async () => {
    await world.gated('holder');
    await world.request({
      method: 'POST',
      path: '/api/v1/namespaces',
      body: { metadata: { name: 'team' } },
    });
    intercept(operator.requests, ({ path }, send) =>
      path.endsWith('/subjectaccessreviews') ? Promise.resolve(refused(403, 'Forbidden')) : send(),
    );
    const job = await submit({ ...NO_WAIT, 'lock-namespace': 'default' }, { namespace: 'team' });
    expect(job.status.conditions[0]?.message).toMatch(/lock database in namespace default$/);
  });

  test('never times out once it has begun, even if its retry queues', async () => {
    await submit(NO_WAIT);
    await world.gated('next');
    await world.terminate('job-1');
    await world.podsOfJobs('job-2');
    await world.time.advance(60_000);
    await world.remove('next');
    expect(world.ungated()).toEqual(['job-2']);
    expect(world.conditionsOf('job')).toEqual([ACQUIRED]);
  });

  test('never times out if an operator without Job locks has started it', async () => {
    operator.stop();
    const plain = world.leader({ podLocks: true });
    await submit(NO_WAIT);
    await world.podsOfJobs('job-2');
    plain.stop();
    await world.operate();
    await world.time.advance(60_000);
    expect(world.conditionsOf('job')).toEqual([]);
  });
});

describe.each([
  ['failure', {}],
  ['skip', SCHEDULED],
])('a %s that races with the grant', (_, metadata) => {
  beforeEach(() => world.gated('holder'));

  test('keeps the Pod gated if it comes first', async () => {
    await submit(SKIP, metadata);
    await world.remove('holder');
    await world.time.advance(10_000);
    expect(world.entries()).toEqual([]);
    expect(world.ungated()).toEqual([]);
  });

  test('has no effect if it comes second', async () => {
    const deliver = delayJobWrites();
    await submit(SKIP, metadata);
    await world.runAndFail('holder');
    await world.operate();
    await deliver();
    expect(world.ungated()).toEqual(['job-1']);
    expect(world.conditionsOf('job')).toEqual([ACQUIRED]);
  });
});

describe('on-timeout: skip', () => {
  beforeEach(() => world.gated('holder'));

  test.each([
    ['arrives', false],
    ['is lost', true],
  ])('deletes a scheduled Job and reports it once if the response %s', async (_, isLost) => {
    intercept(operator.requests, async ({ method }, send) => {
      const response = await send();
      return isLost && method === 'DELETE' ? noResponse(new Error('reset')) : response;
    });
    await submit(SKIP, SCHEDULED);
    await world.time.advance(60_000);
    expect(world.jobs.size).toBe(0);
    expect(
      operator.reports
        .flatMap(podLockNotices)
        .filter(({ notice }) => notice.reason === 'RunSkipped'),
    ).toMatchObject([
      { subject: { apiVersion: 'batch/v1', kind: 'CronJob', name: 'backup', uid: 'uid' } },
    ]);
  });

  test('passes over a run whose deletion is denied, and skips it once that is allowed', async () => {
    let isDenied = true;
    intercept(operator.requests, ({ method, path }, send) =>
      isDenied && method === 'DELETE' && path.includes('/jobs/')
        ? Promise.resolve(refused(422, 'Invalid'))
        : send(),
    );
    await submit(SKIP, SCHEDULED);
    await world.gated('next');
    await world.remove('holder');
    await world.time.advance(100_000);
    expect([world.ungated(), world.entries()]).toEqual([['next'], ['next']]);
    expect(noticesAbout(operator, 'job-1').join()).toContain('max-wait has passed');
    isDenied = false;
    await world.time.advance(60_000);
    expect(world.jobs.size).toBe(0);
  });

  test.each([
    ['a manual run', MANUAL],
    ['a Job without a CronJob', {}],
  ])('fails %s', async (_, metadata) => {
    await submit(SKIP, metadata);
    expect(world.conditionsOf('job')).toEqual(['FailureTarget']);
  });

  test.each([
    ['runs', () => world.remove('holder').then(() => submit(SKIP, SCHEDULED))],
    ['is silent for four intervals', () => world.time.advance(200_000)],
  ])('counts consecutive skips until the CronJob %s', async (_, endStreak) => {
    const skipped = new SkippedRuns(operator.host);
    const samples = () => {
      for (const report of operator.reports.splice(0)) {
        if (report.type === 'job-began' || report.type === 'job-timed-out') skipped.report(report);
      }
      return [...skipped.samples()];
    };
    for (const count of [1, 2, 3]) {
      await submit(SKIP, SCHEDULED);
      expect(samples()).toEqual([[{ cronjob_namespace: 'default', cronjob: 'backup' }, count]]);
      await world.remove('job-1');
      await world.time.advance(60_000);
    }
    await endStreak();
    expect(samples()).toEqual([]);
  });
});
