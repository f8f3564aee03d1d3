import { beforeEach, expect, test } from 'vitest';
import { podLockNotices } from '../../../src/operator/events/pod-lock-notices.ts';
import { intercept, type TestOperator } from '../unit/operator-world.ts';
import { JobLockWorld, refused } from './job-lock-world.ts';

let world: JobLockWorld;
let operator: TestOperator;

beforeEach(async () => {
  world = new JobLockWorld();
  operator = await world.operate();
});

function eventsOf(kind: string, name: string): string[] {
  return operator.reports
    .flatMap(podLockNotices)
    .filter(({ subject }) => subject.kind === kind && subject.name === name)
    .map(({ notice }) => `${notice.reason}: ${notice.message}`);
}

test('a Job gets one Event for all its waiting Pods, and another when it gets the lock', async () => {
  await world.gated('holder');
  world.job('job', {}, { parallelism: 2 });
  await world.podsOfJobs('job-1', 'job-2');
  await world.time.advance(21_000);
  await world.remove('holder');
  expect(eventsOf('Job', 'job')).toEqual([
    'WaitingForLock: waiting for lock database, held by Pod holder',
    expect.stringMatching(/^LockAcquired: acquired lock database/),
  ]);
});

test('the Events of waiting Pods and Jobs share the limit of 30 a second', async () => {
  await world.gated('holder');
  const names = Array.from({ length: 50 }, (_, index) => `job${String(index)}`);
  for (const name of names) world.job(name);
  await world.podsOfJobs(...names.map((name) => `${name}-1`));
  for (const total of [60, 100, 100]) {
    await world.time.advance(2_000);
    expect(operator.reports.filter(({ type }) => type.endsWith('-notice'))).toHaveLength(total);
  }
});

test.each<Record<string, string>>([{ mode: 'read' }, { permits: '2' }])(
  'the Event of a Pod with %j names the exclusive waiter ahead',
  async (options) => {
    await world.gated('first', options);
    await world.gated('writer');
    await world.gated('last', options);
    await world.time.advance(3_000);
    const held = 'WaitingForLock: waiting for lock database, held by Pod first';
    expect(eventsOf('Pod', 'writer')).toEqual([held]);
    expect(eventsOf('Pod', 'last')).toEqual([
      `${held}; Pod writer is ahead in the queue, and cannot share the lock`,
    ]);
  },
);

test.each([
  ['conflicts cause no', { PUT: refused(409, 'Conflict') }, false],
  ['rejections cause a', { PUT: refused(422, 'Invalid') }, true],
  [
    'failed reads after a conflict cause a',
    { PUT: refused(409, 'Conflict'), GET: refused(400, 'BadRequest') },
    true,
  ],
])('%s LockFailed warning, and the write is retried', async (_, responses, isWarned) => {
  const failing = new Map(Object.entries(responses));
  await world.gated('holder');
  intercept(operator.requests, ({ method, path }, send) => {
    const response = path.endsWith('/leases/database') && failing.get(method);
    return response ? Promise.resolve(response) : send();
  });
  await world.gated('next');
  await world.time.advance(10_000);
  expect(world.entries()).toEqual(['holder']);
  expect(eventsOf('Pod', 'next').join().includes('LockFailed')).toBe(isWarned);
  failing.clear();
  await world.time.advance(40_000);
  expect(world.entries()).toEqual(['holder', 'next']);
});
