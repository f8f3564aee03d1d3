import type { Entry } from '../../entry.ts';
import { FENCE_SCALE } from '../../fence.ts';
import type { LockRecord } from '../../record.ts';
import { settle } from '../../settle.ts';
import { podOfEntry } from '../entry.ts';
import { jobHolds, lacksJobToken, leaseWithJobToken, type JobHold } from '../job-hold.ts';
import { lacksFinalizer, type LockingPod } from '../locking-pod.ts';
import { waitReason } from '../wait-reason.ts';
import { admit, obstacleOf } from './admission.ts';
import { planEnqueue, planJoin } from './arrivals.ts';
import { Draft, type RecordWrite, type Step } from './draft.ts';
import type { Facts } from './facts.ts';
import { holdDeadlines, holdEnd, jobHoldEnd } from './hold-end.ts';
import { planBegin, planTimeouts } from './max-wait.ts';

export interface Plan {
  /** Alternatives for the same version of the record, the most urgent first. Each is safe without the others. */
  readonly writes: readonly RecordWrite[];
  readonly steps: readonly Step[];
  /** The uids of the Pods that are past their `max-wait` through no fault of the operator. */
  readonly delayed: readonly string[];
  /** When to plan again, even if nothing changes; Infinity for never. */
  readonly requeueAt: number;
}

/** Decides what the operator does next for the Pods of one lock. It is pure. See docs/protocol/operator.md#pod-locks. */
export function plan(facts: Facts): Plan {
  const { record, jobLocks } = facts;
  const draft = new Draft(facts);
  if (record) {
    const withToken = jobLocks && leaseWithJobToken(record);
    if (withToken) draft.writes.push({ type: 'store-token', lease: withToken, added: [] });
    const holds = jobLocks ? jobHolds(record) : [];
    for (const hold of holds) planJoin(draft, record, hold);
    planSettle(draft, record, holds);
    for (const entry of record.holders) planStart(draft, record, entry);
  }
  planEnqueue(draft);
  planTimeouts(draft);
  const { writes, steps, delayed, requeueAt } = draft;
  return { writes, steps, delayed, requeueAt };
}

/** Removes the entries that have ended and the waiters that cannot start, and grants the lock to the next waiters. */
function planSettle(draft: Draft, record: LockRecord, holds: readonly JobHold[]): void {
  const { facts } = draft;
  const entries = [...record.holders, ...record.queue];
  draft.requeueBy(...entries.flatMap((entry) => holdDeadlines(facts, entry)));
  const ends = new Map(entries.map((entry) => [entry, holdEnd(facts, entry)]));
  for (const hold of holds) ends.set(hold.entries[0], jobHoldEnd(draft, hold));
  const blocked = record.queue.filter((entry) => {
    const pod = podOf(facts, entry);
    return pod?.isGated && obstacleOf(facts, pod);
  });
  const change = settle(
    record,
    (entry) =>
      ends.get(entry) !== undefined || facts.isDeadProcess(entry) || blocked.includes(entry),
  );
  if (change.action === 'none') return;
  // Admission rules and Jobs may have changed while these Pods waited.
  const admissions = (change.action === 'write' ? change.granted : [])
    .map((entry) => podOf(facts, entry))
    .map((pod) => pod?.isGated && admit(draft, pod));
  if (admissions.includes('pending')) return;
  const released = record.holders.flatMap((entry) => {
    const [pod, reason] = [podOfEntry(entry), ends.get(entry)];
    return pod && reason ? { pod, reason } : [];
  });
  draft.writes.push({ type: 'settle', record, change, released });
}

/** Ungates a Pod that the stored record shows as a holder. */
function planStart(draft: Draft, record: LockRecord, entry: Entry): void {
  const { facts } = draft;
  const pod = podOf(facts, entry);
  if (!pod || pod.end !== undefined || holdEnd(facts, entry)) return;
  // Otherwise anybody who can write a Lease in any namespace could ungate the Pod.
  if (pod.lockNamespace !== facts.namespace) return;
  if (!pod.isGated) {
    // A running holder may lack the finalizer. Without it, an eviction looks like a forced deletion.
    if (lacksFinalizer(pod)) draft.steps.push({ type: 'add-finalizer', pod });
    return;
  }
  if (waitReason(pod, record) !== 'ungating') return;
  if (facts.jobLocks && lacksJobToken(entry)) return;
  // The entry that created the lock has no token. Like a client, use the version that shows the entry.
  const fence = (entry.fence ?? record.version) * FENCE_SCALE;
  if (planBegin(draft, pod)) draft.steps.push({ type: 'ungate', pod, fence });
}

function podOf({ pods }: Facts, entry: Entry): LockingPod | undefined {
  return pods.get(podOfEntry(entry)?.uid ?? '');
}
