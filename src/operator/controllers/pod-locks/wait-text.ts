import { holderOfEntry, type Holder } from '../../../diagnosis/holder/holder.ts';
import { holderName } from '../../../diagnosis/holder/name.ts';
import { endReservation } from '../../../diagnosis/holder/remedy.ts';
import type { Remedy } from '../../../diagnosis/problem.ts';
import type { Entry } from '../../../protocol/entry.ts';
import { isLockPaused } from '../../../protocol/permits.ts';
import { podOfEntry } from '../../../protocol/pod-lock/entry.ts';
import type { WaitingPod } from '../../../protocol/pod-lock/locking-pod.ts';
import { maxWaitMs } from '../../../protocol/pod-lock/plan/deadline.ts';
import type { Timeout } from '../../../protocol/pod-lock/plan/draft.ts';
import type { TimeoutCause } from '../../../protocol/pod-lock/plan/facts.ts';
import { MAX_WAIT_ANNOTATION } from '../../../protocol/pod-lock/request.ts';
import { blockingWaiter } from '../../../protocol/pod-lock/wait-reason.ts';
import type { LockRecord } from '../../../protocol/record.ts';
import { terminatingText } from '../../../protocol/terminating.ts';
import { spanText } from '../../../util/duration.ts';

export const MAX_NAMED_HOLDERS = 3;

type HolderOf = (entry: Entry) => Holder;

/** Names a lock for the user of a Pod. By default, it is the lock that the Pod requests. */
export function lockText(
  pod: WaitingPod,
  { name, namespace } = { name: pod.request.name.original, namespace: pod.request.namespace },
): string {
  return `lock ${name}${namespace === pod.namespace ? '' : ` in namespace ${namespace}`}`;
}

/** The clause that follows the name of a lock, and says who holds it. */
export function holdersText(
  { holders, resized, lease, isTerminating }: LockRecord,
  holderOf: HolderOf,
): string {
  if (isTerminating) return `which is blocked: ${terminatingText(lease)}`;
  if (holders.length === 0) {
    return isLockPaused(resized)
      ? 'which was resized to 0 permits'
      : 'which is free, but the operator has not granted it to the next waiter yet';
  }
  const names = [...new Set(holders.map((entry) => ownerText(holderOf(entry), lease)))];
  const others = names.length - MAX_NAMED_HOLDERS;
  return `held by ${names.slice(0, MAX_NAMED_HOLDERS).join(', ')}${others > 0 ? ` and ${others} more` : ''}`;
}

/** The clause that follows {@link holdersText} if the Pod could share the lock with those holders. Otherwise empty. */
export function blockerText(record: LockRecord, pod: WaitingPod): string {
  const waiter = blockingWaiter(record, pod);
  return waiter
    ? `; ${ownerText(holderOfEntry(waiter), record.lease)} is ahead in the queue, and cannot share the lock`
    : '';
}

/** The remedy for the first reservation among the named holders, because no wait ends that. */
export function reservationHint(
  { holders, lease }: LockRecord,
  holderOf: HolderOf,
): Remedy | undefined {
  const named = holders.slice(0, MAX_NAMED_HOLDERS).map(holderOf);
  const reservation = named.find((holder) => holder.kind === 'reservation');
  return reservation && endReservation(reservation, lease.metadata.namespace ?? '');
}

function ownerText(holder: Holder, { metadata: { namespace = '' } }: LockRecord['lease']): string {
  return holderName(holder, 'event', namespace);
}

/** @param record - undefined if the lock has no Lease, or the Pod's user may not see it */
export function timeoutText(
  { pod, cause }: Timeout,
  record: LockRecord | undefined,
  holderOf: HolderOf,
): string {
  if (cause === 'job-deleted') return `the Job was deleted while it waited for ${lockText(pod)}`;
  const isGranted = record?.holders.some((entry) => podOfEntry(entry)?.uid === pod.uid);
  const holders =
    record && !isGranted ? `, ${holdersText(record, holderOf)}${blockerText(record, pod)}` : '';
  const details: Partial<Record<TimeoutCause, string>> = {
    operator: `${holders}: the operator was absent, too slow or failing; check its log`,
    rejected: `: admission control rejects the ungating of Pod ${pod.name}; check that Pod's Events`,
    'other-gate': `: Pod ${pod.name} still has the scheduling gate ${pod.otherGates.join(', ')}`,
    'unblocked-late':
      ': another gate, an admission rule or a terminating holder delayed the Job beyond that time',
    'holder-ending': `${holders}: a holder is still terminating`,
  };
  return `timed out after ${spanText(maxWaitMs(pod))} (${MAX_WAIT_ANNOTATION}) waiting for ${lockText(pod)}${details[cause] ?? holders}`;
}
