/** The specification of `plan()`: each row has a rule, the facts of one lock, and all that the operator does next. */
import { describe, expect, test } from 'vitest';
import { plan } from '../../../src/protocol/pod-lock/plan/plan.ts';
import {
  factsOf,
  NOW,
  summaryOf,
  type LockFacts,
  type PodFacts,
  type Pods,
} from './pod-lock-facts.ts';

type Row = readonly [rule: string, facts: LockFacts, expected: string[]];

const GATED = { status: { isGated: true } };
const ENDED = { status: { end: 'proven' } } as const;
const TERMINATING = { status: { deletionDeadline: NOW + 30_000 } };
const READER = { options: { mode: 'read' } };
const BACKUP = { options: { permits: '2' } };
const JOB = { options: { scope: 'job' }, job: {} };

const TIMED = { options: { 'max-wait': '10s' }, job: {} };
/** Past its `max-wait`, but within the margin of 30 s. */
const DUE = { ...TIMED, ageSeconds: 15 };
const OVERDUE = { ...TIMED, ageSeconds: 45 };
const SCHEDULED = { job: { onTimeout: 'skip', cronJob: { name: 'cron', uid: 'cron' } } } as const;
/** A policy has denied the deletion of this run. */
const UNDELETABLE = { ...DUE, ...SCHEDULED, failedTimeout: 'held' } as const;

const ONE_OF_50 = { options: { permits: '50' }, job: 'unread' } as const;
const DUE_OF_50 = { ...DUE, options: { ...DUE.options, permits: '50' } };

function many(count: number, facts: PodFacts, prefix = 'p'): Pods {
  return Object.fromEntries(
    Array.from({ length: count }, (_, index) => [prefix + String(index), facts]),
  );
}

const RULES: Record<string, Row[]> = {
  'a new Pod': [
    ['is checked by a dry run first', { outside: { a: { admission: 'unchecked' } } }, ['admit a']],
    ['then gets a session', { outside: { a: { lacksSession: true } } }, ['create-session a']],
    ['creates a free lock', { outside: { a: {}, b: {} } }, ['create a']],
    ['queues behind a holder', { holders: { a: {} }, outside: { b: {}, c: {} } }, ['enqueue b c']],
    [
      'stays outside a queue of 8 Pods',
      { holders: { a: {} }, queue: many(8, {}), outside: { b: {} } },
      [],
    ],
    [
      'does not overtake a Pod that is being checked',
      { holders: { a: {} }, outside: { b: { admission: 'unchecked' }, c: {} } },
      ['admit b'],
    ],
    [
      'overtakes a Pod that could not start',
      {
        outside: {
          a: { admission: 'rejected' },
          b: { admission: 'forbidden' },
          c: { status: { otherGates: ['kueue'] } },
          d: {},
        },
      },
      ['create d'],
    ],
    [
      'queues without another dry run or session after it has lost the race to create the lock',
      { holders: { winner: {} }, outside: { a: {} } },
      ['enqueue a'],
    ],
  ],
  'a holder': [
    ['is ungated once the record shows it', { holders: { a: GATED } }, ['ungate a']],
    ['keeps the lock while it terminates', { holders: { a: TERMINATING }, queue: { b: {} } }, []],
    [
      'passes the lock on when it ends',
      { holders: { a: ENDED }, queue: { b: {}, c: {} } },
      ['remove a', 'grant b'],
    ],
    ['leaves no Lease if nobody waits', { holders: { a: ENDED } }, ['delete the Lease']],
    [
      'keeps the lock for 40 s after a forced deletion',
      { holders: { a: { hold: { goneSince: NOW - 39_999 } } } },
      [],
    ],
    [
      'loses the lock after those 40 s',
      { holders: { a: { hold: { goneSince: NOW - 40_000 } } } },
      ['delete the Lease'],
    ],
    [
      'with until: ready releases when it is ready',
      { holders: { a: { options: { until: 'ready' }, status: { isReady: true } } } },
      ['delete the Lease'],
    ],
    [
      'without a grace period gets a finalizer',
      { holders: { a: { status: { graceSeconds: 0 } } } },
      ['add-finalizer a'],
    ],
    [
      'with scope: job keeps the lock between retries',
      { holders: { a: { ...JOB, ...ENDED } }, queue: { b: {} } },
      [],
    ],
    [
      'with scope: job lets its retry skip the queue',
      {
        holders: { a: { ...JOB, ...ENDED } },
        queue: { b: {} },
        outside: { retry: { ...JOB, status: { ownerJob: { name: 'a', uid: 'a' } } } },
      },
      ['join retry'],
    ],
    [
      'with scope: job releases when its Job finishes',
      { holders: { a: { ...JOB, ...ENDED, job: { state: 'finishing' } } } },
      ['delete the Lease'],
    ],
  ],
  'a waiter': [
    [
      'is checked again before its grant',
      { queue: { a: { admission: 'unchecked' } } },
      ['admit a'],
    ],
    [
      'is passed over if it could not start',
      { queue: { a: { admission: 'rejected' }, b: {} } },
      ['remove a', 'grant b'],
    ],
    ['does not get a paused lock', { isPaused: true, queue: { a: {} } }, []],
    [
      'that reads does not overtake a writer',
      { holders: { a: READER }, queue: { writer: {}, b: READER } },
      [],
    ],
    [
      'without permits waits for all permits',
      { holders: { a: BACKUP }, queue: { prune: {}, b: BACKUP } },
      [],
    ],
    ['without permits holds alone', { queue: { prune: {}, a: BACKUP } }, ['grant prune']],
    [
      'with permits shares the lock up to that number',
      { queue: many(3, BACKUP) },
      ['grant p0', 'grant p1'],
    ],
    [
      'with more permits shares the lock up to the lower number',
      { holders: { a: BACKUP }, queue: many(2, ONE_OF_50) },
      ['grant p0'],
    ],
  ],
  'a Job with max-wait': [
    [
      'begins before its Pod is ungated',
      { holders: { a: { ...TIMED, ...GATED } } },
      ['begin-job a'],
    ],
    [
      'never times out once it has begun',
      { holders: { a: { ...OVERDUE, ...GATED, job: { hasBegun: true } } } },
      ['ungate a'],
    ],
    ['waits until its deadline', { holders: { a: {} }, queue: { b: TIMED } }, []],
    [
      'does not time out on a cached record',
      { isCached: true, holders: { a: {} }, queue: { b: DUE } },
      ['read-record'],
    ],
    ['fails at its deadline', { holders: { a: {} }, queue: { b: DUE } }, ['fail-job b: held']],
    [
      'is skipped if it is a scheduled run',
      { holders: { a: {} }, queue: { b: { ...DUE, ...SCHEDULED } } },
      ['skip-job b: held'],
    ],
    [
      'gets a lock that is just being released',
      { holders: { a: ENDED }, queue: { b: DUE } },
      ['remove a', 'grant b'],
    ],
    [
      'gets the margin behind a terminating holder',
      { holders: { a: TERMINATING }, queue: { b: DUE } },
      [],
    ],
    [
      'fails after that margin',
      { holders: { a: TERMINATING }, outside: { b: OVERDUE } },
      ['fail-job b: holder-ending'],
    ],
    [
      'is passed over after an outage, and blames the operator',
      { queue: { a: OVERDUE, b: {} } },
      ['remove a', 'grant b', 'fail-job a: operator'],
    ],
    [
      'leaves the queue if it is suspended',
      { queue: { a: { ...TIMED, job: { state: 'suspended' } }, b: {} } },
      ['remove a', 'grant b'],
    ],
  ],
  'a run whose deletion is denied': [
    [
      'is passed over',
      { queue: { run: UNDELETABLE, b: {} } },
      ['remove run', 'grant b', 'skip-job run: held'],
    ],
    [
      'leaves the queue before a program can grant it the lock',
      { holders: { a: {} }, queue: { run: UNDELETABLE } },
      ['remove run', 'skip-job run: held'],
    ],
    [
      'does not queue again, and keeps its cause',
      { outside: { run: { ...UNDELETABLE, ageSeconds: 600 } } },
      ['skip-job run: held'],
    ],
    [
      'fails if it already holds the lock',
      { holders: { run: { ...UNDELETABLE, ...GATED } } },
      ['fail-job run: held'],
    ],
  ],
  'a timeout': [
    [
      'reads the Job of a single holder',
      { holders: { a: { job: 'unread' } }, queue: { b: DUE } },
      ['read-job a'],
    ],
    [
      'is delayed if that Job is being deleted',
      { holders: { a: { job: { state: 'terminating' } } }, queue: { b: DUE } },
      [],
    ],
    [
      'does not read the Jobs of 50 holders',
      { holders: many(50, ONE_OF_50), queue: { b: DUE_OF_50 } },
      ['fail-job b: held'],
    ],
    [
      'reads only the run that its CronJob may have replaced',
      {
        holders: { ...many(49, ONE_OF_50), 'cron-1': ONE_OF_50 },
        queue: { 'cron-2': { ...DUE_OF_50, ...SCHEDULED } },
      },
      ['read-job cron-1'],
    ],
    [
      'reads at most four such runs',
      { holders: many(50, ONE_OF_50, 'cron-'), queue: { b: { ...DUE_OF_50, ...SCHEDULED } } },
      ['read-job cron-0', 'read-job cron-1', 'read-job cron-2', 'read-job cron-3'],
    ],
    [
      'does not wait for a moving queue to settle',
      {
        holders: { ...many(49, ONE_OF_50), a: { ...ONE_OF_50, ...ENDED } },
        queue: { b: ONE_OF_50, c: DUE_OF_50 },
      },
      ['remove a', 'grant b', 'fail-job c: held'],
    ],
    [
      'also ends a wait outside a moving queue',
      {
        holders: many(50, ONE_OF_50),
        queue: many(7, ONE_OF_50, 'q'),
        outside: { a: ONE_OF_50, b: DUE_OF_50 },
      },
      ['enqueue a', 'fail-job b: held'],
    ],
    [
      'ends a wait behind 100 Pods, although permits are about to be granted',
      {
        holders: { a: { ...ONE_OF_50, job: {} } },
        queue: many(8, { ...ONE_OF_50, admission: 'unchecked' }, 'q'),
        outside: { ...many(92, ONE_OF_50), b: DUE_OF_50 },
      },
      [...Object.keys(many(8, {}, 'admit q')), 'fail-job b: held'],
    ],
    [
      'waits while the Pod ahead may be passed over',
      { holders: { a: ENDED }, queue: { b: { admission: 'unchecked' }, c: DUE } },
      ['admit b'],
    ],
  ],
};

describe.each(Object.entries(RULES))('%s', (_subject, rows) => {
  test.each(rows)('%s', (_rule, facts, expected) => {
    expect(summaryOf(plan(factsOf(facts)))).toEqual(expected);
  });
});

test.each<[string, LockFacts, number]>([
  [
    'only after a change, if no deadline exists',
    { holders: { a: {} }, queue: { b: {} } },
    Infinity,
  ],
  ['at the end of a max-wait', { holders: { a: {} }, queue: { b: TIMED } }, 10_000],
  ['at the end of a grace period', { holders: { a: { hold: { goneSince: NOW } } } }, 40_000],
])('the lock is planned again %s', (_, facts, afterMs) => {
  expect(plan(factsOf(facts)).requeueAt).toBe(NOW + afterMs);
});
