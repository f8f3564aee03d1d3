import { attemptId } from '../entry.ts';
import { newMetadata } from '../lease-name.ts';
import { annotated, type Lease } from '../lease.ts';
import { contradicts } from '../mode.ts';
import { HOLDER_PREFIX, QUEUE_PREFIX, type LockRecord } from '../record.ts';
import { lockSpec } from '../settle.ts';
import { formatPodEntry, isOfSameJob, podOfEntry } from './entry.ts';
import type { WaitingPod } from './locking-pod.ts';

/** The maximum number of Pods in the queue of a lock's Lease. Further gated Pods wait without an entry in the Lease. */
const MAX_QUEUED_PODS = 8;
/**
 * The maximum number of Pods that hold or wait in one Lease. The guard (admission policy) allows 128 entries, so some
 * entries remain for processes.
 */
export const MAX_POD_ENTRIES = 100;
const POSITION_DIGITS = 9;
const SUFFIX_DIGITS = 8;

/** A gated Pod that the operator is about to add to a lock's Lease. */
export interface Newcomer {
  readonly pod: WaitingPod;
  /**
   * The lock's resourceVersion when the operator first saw the Pod. The queue is sorted by this value, for both Pods
   * and processes.
   */
  readonly seen: bigint;
  readonly session: { readonly name: string; readonly uid: string };
}

/**
 * Returns how many more Pods one write may add to the lock. Returns 1 if the Lease does not exist, because a new Lease
 * has one holder and no waiters.
 */
export function freePlaces(record: LockRecord | undefined): number {
  if (!record) return 1;
  const queued = record.queue.filter(podOfEntry).length;
  const holding = record.holders.filter(podOfEntry).length;
  return Math.max(0, Math.min(MAX_QUEUED_PODS - queued, MAX_POD_ENTRIES - queued - holding));
}

/**
 * Whether the Pod may be added to the lock's Lease. False if the Pod or its Job already has an entry. Also false if
 * only one of the Pod and a process uses permits, because the Pod's entry would make the calls of that process fail.
 */
export function mayEnqueue(record: LockRecord | undefined, pod: WaitingPod): boolean {
  // A Pod that waits for another controller, such as Kueue, would hold the lock without being able to start.
  if (pod.otherGates.length > 0) return false;
  return [...(record?.holders ?? []), ...(record?.queue ?? [])].every((entry) => {
    if (isOfSameJob(entry, pod)) return false;
    const owner = podOfEntry(entry);
    return owner ? owner.uid !== pod.uid : !contradicts(pod.request, entry);
  });
}

/** Returns a new lock with this Pod as its holder. */
export function createdLease({ pod, session }: Newcomer, now: string): Lease {
  const { name, namespace } = pod.request;
  const key = HOLDER_PREFIX + podAttemptId(0, session.name);
  const entry = formatPodEntry(pod, session, undefined, now);
  return {
    metadata: newMetadata('lock', name, namespace, { [key]: entry }),
    spec: lockSpec(session.name, now),
  };
}

/** Returns the record's Lease with these Pods in its queue, in order, behind the Pods that are already there. */
export function enqueuedLease(
  record: LockRecord,
  newcomers: readonly Newcomer[],
  now: string,
): Lease {
  const last = record.queue.findLast(podOfEntry);
  let position = Number.parseInt(last?.id.slice(0, POSITION_DIGITS) ?? '', 10) || 0;
  let seen = last?.seen ?? 0n;
  const entries: Record<string, string> = {};
  for (const { pod, session, ...newcomer } of newcomers) {
    position += 1;
    if (newcomer.seen > seen) seen = newcomer.seen;
    const key = QUEUE_PREFIX + podAttemptId(position, session.name);
    entries[key] = formatPodEntry(pod, session, seen, now);
  }
  return annotated(record.lease, entries);
}

/**
 * Builds a Pod's attempt id, which starts with the Pod's queue position. The queue is sorted by `seen` and then by
 * attempt id, so the position orders Pods that have the same `seen`.
 */
export function podAttemptId(position: number, session: string): string {
  const prefix = String(position).padStart(POSITION_DIGITS, '0');
  return attemptId(prefix + session.slice(-SUFFIX_DIGITS), 1);
}
