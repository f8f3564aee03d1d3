import type { Rules } from '../mutant.ts';

const CONTROLLER = 'src/operator/controllers/pod-locks';
const PROTOCOL = 'src/protocol/pod-lock';

const HOLD_TESTS = { test: 'test/standalone/virtual/job-locks.test.ts' };
const TIMEOUT_TESTS = { test: 'test/standalone/virtual/job-timeouts.test.ts' };

export const jobLocks: Rules = {
  'job-entry-ends-with-pod': {
    rule: 'The last entry outlasts its Pod',
    without: 'Another Pod runs between two attempts of a Job.',
    file: `${CONTROLLER}/lock-reconciler.ts`,
    find: '!kept.includes(entry)',
    replace: 'true',
    shownBy: HOLD_TESTS,
  },
  'job-holds-for-ever': {
    rule: 'or for 11 minutes',
    without: 'A Job that cannot create a Pod blocks its lock for ever.',
    file: `${CONTROLLER}/job-holds.ts`,
    find: '!this.hasExpired(entry)',
    replace: 'true',
    shownBy: HOLD_TESTS,
  },
  'job-joined-by-name': {
    rule: 'with the same Job `uid`',
    without: 'A Job runs beside the Pod of the Job that it has replaced.',
    file: `${PROTOCOL}/entry.ts`,
    find: 'owner.job.uid === ownerJob?.uid',
    replace: 'owner.job.name === ownerJob?.name',
    shownBy: HOLD_TESTS,
  },
  'job-join-removes-running-pods': {
    rule: 'Every ungated Pod has its own entry',
    without: 'The lock passes on while a Pod of the Job runs.',
    file: `${PROTOCOL}/job-hold.ts`,
    find: 'of ended)',
    replace: 'of entries)',
    shownBy: HOLD_TESTS,
  },
  'job-takes-several-permits': {
    rule: 'and one in a semaphore',
    without: 'A semaphore has more holders than permits.',
    file: `${PROTOCOL}/job-hold.ts`,
    find: '? 1 : parallelism',
    replace: '? parallelism : parallelism',
    shownBy: HOLD_TESTS,
  },
  'job-replaces-terminating-pod': {
    rule: 'None joins while a sibling terminates',
    without: 'A Pod runs beside its replacement.',
    file: `${CONTROLLER}/job-holds.ts`,
    find: 'pod.deletionDeadline !== undefined',
    replace: 'false',
    shownBy: HOLD_TESTS,
  },
  'job-retry-reuses-token': {
    rule: 'They get the `fence` of a running',
    without: 'A late write of a failed attempt is accepted after its retry has begun.',
    file: `${PROTOCOL}/job-hold.ts`,
    find: '!ended.includes(entry)',
    replace: 'true',
    shownBy: HOLD_TESTS,
  },
  'job-starts-after-timeout': {
    rule: 'to an active Job',
    without: 'A Job that is reported as failed or skipped runs.',
    file: `${CONTROLLER}/lock-reconciler.ts`,
    find: '!(await this.#timeouts.begin(pod))',
    replace: 'false',
    shownBy: TIMEOUT_TESTS,
  },
  'job-times-out-after-start': {
    rule: 'only without that condition',
    without: 'A Job fails halfway through its work.',
    file: `${PROTOCOL}/job.ts`,
    find: 'has(ACQUIRED_CONDITION)',
    replace: 'false',
    shownBy: TIMEOUT_TESTS,
  },
  'job-skipped-unconditionally': {
    rule: "Each write names the Job's",
    without: 'A late deletion terminates a running Job.',
    file: `${CONTROLLER}/job-api.ts`,
    find: 'preconditions: { uid, resourceVersion }',
    replace: 'preconditions: { uid }',
    shownBy: TIMEOUT_TESTS,
  },
  'job-failed-unconditionally': {
    rule: "Each write names the Job's",
    without: 'A late timeout fails a running Job.',
    file: `${CONTROLLER}/job-api.ts`,
    find: 'metadata: { uid, resourceVersion }',
    replace: 'metadata: { uid }',
    shownBy: TIMEOUT_TESTS,
  },
  'job-times-out-on-free-lock': {
    rule: 'only if a fresh record allows no progress',
    without: 'A Job that must not wait fails although a permit is free.',
    file: `${CONTROLLER}/lock-reconciler.ts`,
    find: 'record === loaded',
    replace: 'true',
    shownBy: TIMEOUT_TESTS,
  },
};
