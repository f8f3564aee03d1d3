import type { Entry } from '../../entry.ts';
import { microTime } from '../../lease.ts';
import type { LockRecord } from '../../record.ts';
import { createdLease, enqueuedLease, freePlaces, type Newcomer } from '../enqueue.ts';
import { podOfEntry } from '../entry.ts';
import { freeJobPlaces, joinedLease, mayJoin, type JobHold } from '../job-hold.ts';
import type { WaitingPod } from '../locking-pod.ts';
import { waitReason } from '../wait-reason.ts';
import { admit } from './admission.ts';
import { JOB_RECHECK_MS, type Draft } from './draft.ts';
import type { Arrival, Facts } from './facts.ts';
import { holdEnd } from './hold-end.ts';

/** The most Pods that join their Job in one write. The guard's cost grows with each new entry. */
const MAX_JOINS = 8;
/**
 * How long to wait before the same Pod is queued again. If the cache of Pods is stale, the Pod may have ended, and
 * another operator then removes each new entry at once.
 */
const ENQUEUE_BACKOFF_MS = 5_000;

/** Queues the oldest gated Pods that have no entry, as many as the record has room for. */
export function planEnqueue(draft: Draft): void {
  const { record, wall } = draft.facts;
  const arrivals = select(
    draft,
    freePlaces(record),
    (pod, selected) =>
      waitReason(pod, record) === 'queueing' &&
      !selected.some((other) => shareEntry(pod, other.pod)),
  );
  const newcomers = withSessions(draft, arrivals);
  const [first] = newcomers;
  if (!first) return;
  const added = newcomers.map(({ pod }) => pod);
  draft.writes.push(
    record
      ? { type: 'enqueue', lease: enqueuedLease(record, newcomers, microTime(wall)), added }
      : { type: 'create', lease: createdLease(first, microTime(wall)), added },
  );
}

/** Makes holders of the waiting Pods whose Job already holds the lock. */
export function planJoin(draft: Draft, record: LockRecord, hold: JobHold): void {
  const { facts } = draft;
  const ended = hold.entries.filter((entry) => holdEnd(facts, entry));
  if (!hold.entries.every((entry) => ended.includes(entry) || acceptsSiblings(facts, entry)))
    return;
  const arrivals = select(draft, MAX_JOINS, (pod) => mayJoin(record, hold, pod));
  if (arrivals.length === 0) return;
  draft.requeueBy(facts.now + JOB_RECHECK_MS);
  const job = draft.read(hold.job)?.job;
  if (job?.state !== 'active') return;
  const places = freeJobPlaces(record, hold, ended, job.parallelism);
  const newcomers = withSessions(draft, arrivals.slice(0, places));
  if (newcomers.length === 0) return;
  const lease = joinedLease(record, hold, { ended, newcomers }, microTime(facts.wall));
  draft.writes.push({ type: 'join', lease, added: newcomers.map(({ pod }) => pod) });
}

/**
 * False until the Job's first Pod is ungated, and while a Pod is being deleted: a replacement must not run beside the
 * Pod that it replaces.
 */
function acceptsSiblings({ pods }: Facts, entry: Entry): boolean {
  const { uid = '', hasJoined = false } = podOfEntry(entry) ?? {};
  const pod = pods.get(uid);
  if (!pod || pod.end !== undefined || pod.deletionDeadline !== undefined) return false;
  return entry.fence !== undefined && (hasJoined || !pod.isGated);
}

/** Returns the oldest eligible Pods that could start. None overtakes a Pod whose admission is pending. */
function select(
  draft: Draft,
  places: number,
  isEligible: (pod: WaitingPod, selected: readonly Arrival[]) => boolean,
): Arrival[] {
  const { facts } = draft;
  const selected: Arrival[] = [];
  let firstPending: number | undefined;
  for (const arrival of facts.waiting()) {
    if (selected.length === places) break;
    const { pod } = arrival;
    if (!isEligible(pod, selected) || facts.isInOtherLock(pod)) continue;
    // The cache keeps the Pods of a deleted namespace for ever.
    if (facts.pods.isForbidden(pod.namespace)) continue;
    const retryAt = (facts.queuedAt.get(pod.uid) ?? -Infinity) + ENQUEUE_BACKOFF_MS;
    if (retryAt > facts.now) {
      draft.requeueBy(retryAt);
      continue;
    }
    const admission = admit(draft, pod);
    if (admission === 'pending') firstPending ??= selected.length;
    if (admission !== 'blocked') selected.push(arrival);
  }
  return selected.slice(0, firstPending);
}

/** Returns the leading Pods that have a session, and asks for the missing sessions. */
function withSessions(draft: Draft, arrivals: readonly Arrival[]): Newcomer[] {
  const newcomers: Newcomer[] = [];
  for (const [index, { pod, seen }] of arrivals.entries()) {
    const session = draft.facts.sessionOf(pod);
    if (!session) draft.steps.push({ type: 'create-session', pod });
    else if (index === newcomers.length) newcomers.push({ pod, seen, session });
  }
  return newcomers;
}

/** One Pod waits in the queue for its whole Job. */
function shareEntry(a: WaitingPod, b: WaitingPod): boolean {
  return a.request.scope === 'job' && a.ownerJob?.uid === b.ownerJob?.uid;
}
