import { beforeEach, describe, expect, test } from 'vitest';
import { reserve } from '../../../src/admin/commands/reserve/reserve.ts';
import { unreserve } from '../../../src/admin/commands/reserve/unreserve.ts';
import { ClientCore } from '../../../src/client/client-core.ts';
import { leaseApi } from '../../../src/kube/lease/lease-api.ts';
import { podLockNotices } from '../../../src/operator/events/pod-lock-notices.ts';
import { leaseName } from '../../../src/protocol/lease-name.ts';
import { intercept, type TestOperator, type TestPod } from '../operator/operator-world.ts';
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

describe('behind a reservation', () => {
  const HELD = 'waiting for lock database, held by a reservation of alice ("demo")';
  let step: TestPod;

  beforeEach(async () => {
    step = world.process('alice', '');
    const deps = { clock: step.host, random: world.nextRandom, observe: () => undefined };
    const identity = { name: 'alice', owner: undefined, isReservation: true };
    const settings = { namespace: 'default', identity, ttl: 15 };
    const client = new ClientCore(step.requests, deps, settings, () => undefined);
    const request = { name: leaseName('database'), owner: 'alice', reason: 'demo' };
    await world.time.settled(reserve(client.context, request));
    await world.time.settled(client.shutdown.close('call'));
  });

  test('the first Event of a Pod and its Job names the owner, and the command that lets the Pod start', async () => {
    world.job('job');
    await world.podsOfJobs('job-1');
    await world.time.advance(21_000);
    const event = `WaitingForLock: ${HELD}; if alice has finished, end the reservation: leasehold unreserve database --owner alice -n default`;
    expect([eventsOf('Pod', 'job-1'), eventsOf('Job', 'job')]).toEqual([[event], [event]]);
    const context = { api: leaseApi(step.requests, 'default', 1_000), clock: step.host };
    await world.time.settled(unreserve(context, 'database', 'alice'));
    await world.idle();
    expect(eventsOf('Job', 'job').at(-1)).toMatch(/^LockAcquired: /);
  });

  test('Jobs that do not wait at all name the owner in their failure', async () => {
    const jobs = ['a', 'b'].map((name) => world.job(name, { 'max-wait': '0s' }));
    await world.podsOfJobs('a-1', 'b-1');
    await world.time.advance(5_000);
    for (const { status } of jobs) expect(status.conditions[0]?.message).toContain(HELD);
  });
});

test('the Events of waiting Pods and Jobs share the limit of 30 a second', async () => {
  await world.gated('holder');
  const names = Array.from({ length: 50 }, (_, index) => `job${index}`);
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
