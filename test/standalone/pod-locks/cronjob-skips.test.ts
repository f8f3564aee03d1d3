import { expect, test } from 'vitest';
import { readSkippedRuns } from '../../../src/inspect/job-lock-problems.ts';
import type { KubeRequest, Requests } from '../../../src/kube/transport/requests.ts';
import { refused, templateMetadata } from './job-lock-world.ts';

const template = { metadata: templateMetadata({ 'max-wait': '0s', 'on-timeout': 'skip' }) };
const night = (day: number, minute = 0): string =>
  new Date(Date.UTC(2026, 0, day, 3, minute)).toISOString();
const event = (day: number, reason = 'RunSkipped') => ({
  reason,
  message: 'held by Pod restore',
  lastTimestamp: night(day, 1),
});
const SKIPS = [event(2), event(3), event(4)];

function job(day: number, type?: string): object {
  const owner = {
    apiVersion: 'batch/v1',
    kind: 'CronJob',
    name: 'vacuum',
    uid: '1',
    controller: true,
  };
  return {
    metadata: { name: 'run', creationTimestamp: night(day), ownerReferences: [owner] },
    status: {
      conditions: type ? [{ type, status: 'True', lastTransitionTime: night(day, 2) }] : [],
    },
  };
}

interface Scene {
  readonly spec?: object;
  readonly status?: object;
  /** Null if the list is forbidden. */
  readonly jobs?: readonly object[] | null;
  readonly events?: typeof SKIPS;
  readonly lock?: string;
}

/** Diagnoses a nightly CronJob that succeeded on day 1, and was last scheduled on day 4. */
async function causes({
  spec,
  status,
  jobs = [],
  events = [],
  lock = 'database',
}: Scene): Promise<string[]> {
  const cronJob = {
    metadata: { namespace: 'ns', name: 'vacuum', uid: '1' },
    spec: { schedule: '0 3 * * *', jobTemplate: { spec: { template } }, ...spec },
    status: { lastSuccessfulTime: night(1, 5), lastScheduleTime: night(4), ...status },
  };
  const request = ({ path, query }: KubeRequest) => {
    const lists: Record<string, readonly object[] | null> = {
      '/apis/batch/v1/namespaces/ns/cronjobs': [cronJob],
      '/apis/batch/v1/namespaces/ns/jobs': jobs,
      '/api/v1/namespaces/ns/events': events.filter(
        ({ reason }) => query?.fieldSelector === `involvedObject.uid=1,reason=${reason}`,
      ),
    };
    const body = { items: lists[path], metadata: { resourceVersion: '1' } };
    return Promise.resolve(body.items ? { kind: 'done', body } : refused(403, 'Forbidden'));
  };
  const problems = await readSkippedRuns({ request } as Requests, { namespace: 'ns', lock });
  return problems.map(({ cause }) => cause);
}

test('three skips in a row are reported with the holder, also while the next run waits', async () => {
  expect(await causes({ events: SKIPS, jobs: [job(5)] })).toEqual([
    expect.stringMatching(
      /^CronJob vacuum was skipped at least 3 times in a row.*held by Pod restore$/,
    ),
  ]);
});

test('skips whose Events have expired are inferred from the schedule', async () => {
  expect(await causes({ jobs: [job(1, 'Complete')] })).toEqual([
    expect.stringContaining('probably skipped'),
  ]);
});

test.for<[string, Scene]>([
  ['after only two skips', { events: SKIPS.slice(0, 2), status: { lastScheduleTime: night(3) } }],
  ['once a run has got the lock', { events: SKIPS, jobs: [job(5, 'leasehold.dev/LockAcquired')] }],
  ['once a run has succeeded', { events: SKIPS, status: { lastSuccessfulTime: night(5) } }],
  ['if a run has ended between the skips', { events: [...SKIPS, event(3, 'SawCompletedJob')] }],
  ['if it is suspended', { events: SKIPS, spec: { suspend: true } }],
  ['for another lock', { events: SKIPS, lock: 'other' }],
  ['if its runs fail', { jobs: [job(4, 'Failed')] }],
  ['if its first run after a suspension waits', { jobs: [job(4)] }],
  ['if its failed Jobs are deleted', { spec: { failedJobsHistoryLimit: 0 } }],
  ['if Jobs cannot be listed', { jobs: null }],
  ['if its schedule cannot be parsed', { spec: { schedule: '@every 24h' } }],
])('a CronJob is not reported as skipped %s', async ([, scene]) => {
  expect(await causes(scene)).toEqual([]);
});
