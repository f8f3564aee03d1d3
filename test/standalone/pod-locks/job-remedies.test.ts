import { beforeEach, expect, test } from 'vitest';
import { blockedRetry } from '../../../src/diagnosis/pod-locks/blocked-retry.ts';
import { idleHolds } from '../../../src/diagnosis/pod-locks/jobs.ts';
import type { PodLockProblem } from '../../../src/diagnosis/pod-locks/kinds.ts';
import { Diagnosis } from '../../../src/inspect/diagnosis.ts';
import type { TestOperator } from '../operator/operator-world.ts';
import { JobLockWorld } from './job-lock-world.ts';
import { noticesAbout } from './pod-lock-world.ts';
import { must } from '../support/world/helpers.ts';

let world: JobLockWorld;
let operator: TestOperator;

beforeEach(async () => {
  world = new JobLockWorld();
  operator = await world.operate();
  world.job('job');
  await world.podsOfJobs('job-1');
  await world.gated('next');
});

/** Runs the last command of the remedy, and acts as the garbage collector. */
async function deleteJob({ remedy }: PodLockProblem): Promise<void> {
  expect(remedy.at(-1)?.command?.join(' ')).toBe(
    'kubectl delete job job -n default --cascade=foreground --wait=false',
  );
  world.jobs.delete('job');
  await world.remove('job-1');
  await world.time.advance(3_000);
}

/** Acts as `kubectl delete job --cascade=orphan`. */
async function orphan(job: string): Promise<void> {
  world.jobs.delete(job);
  await world.request({
    method: 'PATCH',
    path: `/api/v1/namespaces/default/pods/${job}-1`,
    contentType: 'application/merge-patch+json',
    body: { metadata: { ownerReferences: null } },
  });
}

/** The problems that `describe` shows besides those of Pods. */
function lockProblems() {
  const snapshot = world.snapshot();
  return new Diagnosis(snapshot).of(must(snapshot.lockNamed('default', 'database')));
}

test.for(['failed', 'evicted'])(
  'the longest backoff causes no warning and no advice to delete, if the Pod is %s',
  { tags: 'long' },
  async (end) => {
    await world.runAndFail('job-1');
    if (end === 'evicted') await world.remove('job-1');
    for (let seconds = 0; seconds < 600; seconds += 20) {
      await world.time.advance(20_000);
      expect(world.problems()).toEqual([]);
      expect(lockProblems()).toMatchObject([
        {
          severity: 'info',
          remedy: [{}, { command: ['kubectl', 'describe', 'job', 'job', '-n', 'default'] }],
        },
      ]);
    }
    await world.podsOfJobs('job-2');
    await world.expectSolved('job-2');
    expect(noticesAbout(operator, 'next')).toEqual([expect.stringContaining('WaitingForLock')]);
  },
);

test('a retry that waits for a force-deleted Pod is explained, and starts by itself', async () => {
  await world.start('job-1');
  await world.remove('job-1');
  await world.podsOfJobs('job-2');
  expect(await world.expectProblem('holder-missing', 32_000)).toMatchObject({
    pod: { name: 'job-1' },
  });
  await world.time.advance(20_000);
  await world.expectSolved('job-2');
});

test(
  'a Job without a Pod is reported to its waiter, and its deletion frees the lock',
  { tags: 'long' },
  async () => {
    await world.runAndFail('job-1');
    expect(world.problems()).toEqual([]);
    const problem = await world.expectProblem('job-idle', 640_000);
    expect(noticesAbout(operator, 'next').join()).toContain(
      'JobWithoutPod: Job job holds lock database',
    );
    await deleteJob(problem);
    await world.expectSolved('next');
  },
);

test('a Job without a Pod is no longer reported once its retry runs', async () => {
  await world.runAndFail('job-1');
  await world.expectProblem('job-idle', 640_000);
  await world.podsOfJobs('job-2');
  await world.expectSolved('job-2');
});

test('the remedy for a Pod that does not start deletes its Job', async () => {
  const problem = await world.expectProblem('holder-not-ready', 310_000);
  expect(problem.isFixedByDeletion).toBe(false);
  await deleteJob(problem);
  await world.expectSolved('next');
});

test('a retry that stays gated is blamed on the operator', async () => {
  operator.stop();
  await world.runAndFail('job-1');
  await world.podsOfJobs('job-2');
  expect(await world.expectProblem('not-processed')).toMatchObject({ pod: { name: 'job-2' } });
  await world.operate();
  await world.expectSolved('job-2');
});

test('a hold that outlasts its limit is blamed on the operator', async () => {
  operator.stop();
  await world.runAndFail('job-1');
  world.finish('job', 'Failed');
  await world.expectProblem('not-processed', 700_000);
  await world.operate();
  await world.expectSolved('next');
});

test("a retry does not restart the duration of its Job's hold", async () => {
  const holders = () => {
    const snapshot = world.snapshot();
    return snapshot.lock(must(snapshot.lockNamed('default', 'database'))).holders;
  };
  const { since } = must(holders()[0]);
  await world.runAndFail('job-1');
  await world.time.advance(400_000);
  await world.podsOfJobs('job-2');
  expect(holders()).toMatchObject([{ podLock: { name: 'job-2' }, since }]);
  expect(world.problems()).toEqual([]);
});

test('the remedy for a holder that has lost its Job deletes the Pod', async () => {
  await orphan('job');
  await world.carryOut(await world.expectProblem('holder-not-ready', 310_000));
  await world.expectSolved('next');
});

const QUOTA = 'pods "job-2" is forbidden: exceeded quota: team, requested: pods=1';

function rejected(message: string, ageMs = 0) {
  const { podLocks, at } = world.snapshot();
  const lock = must(podLocks.locks[0]);
  return blockedRetry(lock, must(idleHolds(lock)[0]), { message, at: at - ageMs }, at);
}

test('a rejected retry is a deadlock only if the cause is a quota and Pods wait', async () => {
  await world.runAndFail('job-1');
  expect(rejected(QUOTA)?.kind).toBe('quota-deadlock');
  expect(rejected('denied by a webhook')?.kind).toBe('retry-rejected');
  await world.remove('next');
  expect(rejected(QUOTA)?.kind).toBe('retry-rejected');
});

test('a rejection is ignored if the Job has had a Pod since', async () => {
  operator.stop();
  await world.runAndFail('job-1');
  expect(rejected(QUOTA, 10_000)).toBeUndefined();
  await world.podsOfJobs('job-2');
  expect(rejected(QUOTA)).toBeUndefined();
});

test('an orphaned waiter is reported until its Pod is deleted', async () => {
  await world.start('job-1');
  world.job('hook', { 'max-wait': '1h' });
  await world.podsOfJobs('hook-1');
  await orphan('hook');
  await world.carryOut(await world.expectProblem('orphaned'));
  await world.expectSolved('job-1');
});

test('the deletion of an orphaned, gated holder frees the lock', async () => {
  await world.remove('next');
  world.job('hook', { scope: 'job', 'max-wait': '1h' });
  await world.podsOfJobs('hook-1');
  await world.gated('last');
  operator.stop();
  await world.runAndFail('job-1');
  await world.releaseByForce('database');
  await orphan('hook');
  await world.operate();
  const problem = await world.expectProblem('orphaned');
  expect(problem.cause).toContain('Pod hook-1 holds lock database, but will never start');
  await world.carryOut(problem);
  await world.expectSolved('last');
});
