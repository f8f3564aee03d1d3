/** Builds the facts for `plan()` from a short description. Each Pod has the name of its Job, if it has one. */
import { withField } from '../../../src/protocol/entry.ts';
import { microTime, PERMITS_ANNOTATION } from '../../../src/protocol/lease.ts';
import { podAttemptId } from '../../../src/protocol/pod-lock/enqueue.ts';
import { formatPodEntry, podOfEntry } from '../../../src/protocol/pod-lock/entry.ts';
import type { LockingJob } from '../../../src/protocol/pod-lock/job.ts';
import {
  isWaiting,
  lockingPod,
  type LockingPod,
  type WaitingPod,
} from '../../../src/protocol/pod-lock/locking-pod.ts';
import type { RecordWrite, Step } from '../../../src/protocol/pod-lock/plan/draft.ts';
import {
  jobKey,
  type Admission,
  type Facts,
  type HoldObservation,
  type JobReading,
  type TimeoutCause,
} from '../../../src/protocol/pod-lock/plan/facts.ts';
import type { Plan } from '../../../src/protocol/pod-lock/plan/plan.ts';
import {
  HOLDER_PREFIX,
  parseRecord,
  QUEUE_PREFIX,
  type LockRecord,
} from '../../../src/protocol/record.ts';
import { templateMetadata } from './job-lock-world.ts';
import { must } from '../support/world/helpers.ts';

export const NOW = Date.parse('2026-01-01T00:00:00Z');
const namespace = 'default';

export interface PodFacts {
  /** The annotations, without their prefix. */
  readonly options?: Record<string, string>;
  readonly ageSeconds?: number;
  /** By default, a holder runs and any other Pod is gated. */
  readonly status?: Partial<LockingPod>;
  /** The Job as just read. `unread`: the Pod has a Job that was not read yet. */
  readonly job?: Partial<LockingJob> | 'unread';
  /** The result of the dry run; `admitted` by default. */
  readonly admission?: Admission['verdict'] | 'unchecked';
  readonly lacksSession?: true;
  readonly hold?: HoldObservation;
  readonly failedTimeout?: TimeoutCause;
}

export type Pods = Readonly<Record<string, PodFacts>>;

export interface LockFacts {
  readonly holders?: Pods;
  readonly queue?: Pods;
  /** The gated Pods that have no entry. */
  readonly outside?: Pods;
  readonly isPaused?: true;
  /** Whether the record comes from the cache. */
  readonly isCached?: true;
}

export function factsOf(lock: LockFacts): Facts {
  const all = Object.entries({ ...lock.holders, ...lock.queue, ...lock.outside });
  const pods = new Map(
    all.map(([name, one]) => [name, podOf(name, one, name in (lock.holders ?? {}))]),
  );
  const byUid = <Value>(pick: (one: PodFacts) => Value | undefined): Map<string, Value> =>
    new Map(all.filter(([, one]) => pick(one)).map(([name, one]) => [name, must(pick(one))]));
  const withoutSession = byUid(({ lacksSession }) => lacksSession);
  return {
    now: NOW,
    wall: NOW,
    startedAt: NOW,
    namespace,
    jobLocks: true,
    record: (lock.holders ?? lock.queue) && recordOf(lock, pods),
    isRecordFresh: !lock.isCached,
    waiting: () =>
      [...pods.values()].filter(isWaiting).map((pod) => ({ pod, seen: 1n, seenAt: pod.createdAt })),
    pods: {
      get: (uid) => pods.get(uid),
      hasEnded: (uid) => pods.get(uid)?.end === 'proven',
      hasStarted: (uid) => pods.get(uid)?.isGated === false,
      isForbidden: () => false,
    },
    holds: byUid(({ hold }) => hold),
    admissions: byUid<Admission>(({ admission: verdict = 'admitted' }) =>
      verdict === 'unchecked' ? undefined : { at: NOW, verdict },
    ),
    queuedAt: new Map(),
    delayed: new Set(),
    failedTimeouts: byUid(({ failedTimeout }) => failedTimeout),
    jobs: new Map(all.flatMap(([name, one]) => readingOf(name, one))),
    sessionOf: ({ uid }) => (withoutSession.has(uid) ? undefined : { name: '0000000a', uid }),
    isInOtherLock: () => false,
    isDeadProcess: () => false,
  };
}

function podOf(
  name: string,
  { options = {}, ageSeconds = 0, job, status }: PodFacts,
  isHolder: boolean,
): WaitingPod {
  const owner = { apiVersion: 'batch/v1', kind: 'Job', name, uid: name, controller: true };
  const metadata = {
    namespace,
    name,
    uid: name,
    ownerReferences: job && [owner],
    ...templateMetadata(options),
  };
  const pod = must(lockingPod({ metadata }));
  const createdAt = NOW - ageSeconds * 1_000;
  return { ...pod, createdAt, isGated: !isHolder, ...status, request: must(pod.request) };
}

function readingOf(name: string, { job: fields }: PodFacts): [string, JobReading][] {
  if (!fields || fields === 'unread') return [];
  const job: LockingJob = {
    namespace,
    name,
    uid: name,
    resourceVersion: '1',
    parallelism: 1,
    conditions: [],
    state: 'active',
    hasBegun: false,
    onTimeout: 'fail',
    cronJob: undefined,
    ...fields,
  };
  return [[jobKey(job), { at: NOW, state: job.state, job }]];
}

function recordOf(
  { holders = {}, queue, isPaused }: LockFacts,
  pods: ReadonlyMap<string, WaitingPod>,
): LockRecord {
  const annotations: Record<string, string> = isPaused
    ? { [PERMITS_ANNOTATION]: 'limit=0 stated=1' }
    : {};
  for (const [index, name] of Object.keys({ ...holders, ...queue }).entries()) {
    const id = podAttemptId(index, '00000000');
    const entry = (seen?: bigint): string =>
      formatPodEntry(must(pods.get(name)), { name, uid: name }, seen, microTime(NOW));
    if (name in holders) annotations[HOLDER_PREFIX + id] = withField(entry(), 'fence', '1');
    else annotations[QUEUE_PREFIX + id] = entry(1n);
  }
  const labels = { 'leasehold.dev/role': 'lock' };
  return parseRecord({
    metadata: { namespace, name: 'database', resourceVersion: '2', labels, annotations },
  });
}

/** The writes and then the steps of a plan. The reconciler sends a repeated step only once. */
export function summaryOf({ writes, steps }: Plan): string[] {
  return [...new Set([...writes.flatMap(writeTexts), ...steps.map(stepText)])];
}

function writeTexts(write: RecordWrite): string[] {
  if (write.type !== 'settle')
    return [[write.type, ...write.added.map(({ name }) => name)].join(' ')];
  if (write.change.action === 'delete') return ['delete the Lease'];
  return [
    ...write.change.dropped.map((entry) => `remove ${must(podOfEntry(entry)).name}`),
    ...write.change.granted.map((entry) => `grant ${must(podOfEntry(entry)).name}`),
  ];
}

function stepText(step: Step): string {
  if (step.type === 'read-record') return step.type;
  const { name } = 'job' in step ? step.job : step.pod;
  return `${step.type} ${name}${'cause' in step ? `: ${step.cause}` : ''}`;
}
