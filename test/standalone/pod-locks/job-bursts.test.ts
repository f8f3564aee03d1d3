// @module-tag long
import { beforeEach, expect, test } from 'vitest';
import { pause } from '../../../src/util/clock.ts';
import { failures, intercept, type TestOperator } from '../operator/operator-world.ts';
import { JobLockWorld, SCOPE } from './job-lock-world.ts';

const READ_MS = 50;

let world: JobLockWorld;
let operator: TestOperator;

beforeEach(async () => {
  world = new JobLockWorld();
  operator = await world.operate();
});

/** Acts as a slow admission webhook in the namespace `slow`. */
function delayWrites(writeMs: number): void {
  intercept(operator.requests, async ({ method, path }, send) => {
    const isSlow = method !== 'GET' && path.includes('/namespaces/slow/');
    await pause(operator.host, isSlow ? writeMs : READ_MS);
    return send();
  });
}

/** Creates a namespace with Jobs that each request their own lock. Returns the names of their Pods. */
async function submit(namespace: string, count: number, maxWait = '0s'): Promise<string[]> {
  const body = { metadata: { name: namespace } };
  await world.request({ method: 'POST', path: '/api/v1/namespaces', body });
  const jobs = Array.from({ length: count }, (_, index) => `${namespace}${index}`);
  for (const name of jobs) {
    world.lockOfJob.set(name, name);
    world.job(name, { ...SCOPE, 'max-wait': maxWait }, {}, { namespace });
  }
  const pods = jobs.map((name) => `${name}-1`);
  await world.podsOfJobs(...pods);
  return pods.sort();
}

test.each([
  { count: 100, writeMs: 1_000, maxWait: '0s' },
  { count: 8, writeMs: 4_000, maxWait: '0s' },
  { count: 32, writeMs: 4_000, maxWait: '0s' },
  { count: 64, writeMs: 4_000, maxWait: '1m' },
])(
  '$count Jobs with max-wait $maxWait get their free locks if a write takes $writeMs ms',
  async ({ count, writeMs, maxWait }) => {
    delayWrites(writeMs);
    const pods = await submit('slow', count, maxWait);
    await world.time.advance(90_000);
    expect(world.ungated().sort()).toEqual(pods);
    expect(failures(operator.reports)).toEqual([]);
  },
);

test('a burst of Jobs starts while the writes of a burst in another namespace hang', async () => {
  delayWrites(7_000);
  await submit('slow', 100);
  await world.time.advance(1_000);
  const pods = await submit('other', 30);
  await world.time.advance(4_000);
  expect(world.ungated().sort()).toEqual(pods);
});
