import type { PodLockView } from '../../inspect/pod-locks.ts';
import type { HolderView, LockView } from '../../inspect/views.ts';
import { LOCK_LABEL } from '../../protocol/pod-lock/request.ts';
import { cmd } from '../../cli-runtime/output/command-line.ts';
import { MAX_POD_ENTRIES } from '../../protocol/pod-lock/enqueue.ts';
import { podOfEntry } from '../../protocol/pod-lock/entry.ts';
import type { LockRecord } from '../../protocol/record.ts';
import { podText } from '../../protocol/pod-lock/pod-text.ts';
import { podHoldText } from '../../cli-runtime/output/holder-text.ts';
import { durationText, formatIfSet, printable } from '../../cli-runtime/output/text.ts';

/** @param failure - why the Pods are not listed, unless the user may not list them */
export function podsNotListed(
  failure = 'to see these Pods, you need the verb list on pods',
): string {
  return `the list of waiting Pods might be incomplete: ${printable(failure)}`;
}

/** The fields that `leasehold describe` shows for a Pod that holds a lock. */
export function podHolderFields(
  { sessionState }: HolderView,
  pod: PodLockView,
  lockNamespace: string,
  node = pod.node,
): (readonly [name: string, text: string | undefined])[] {
  const status = [pod.status, formatIfSet(node, (name) => `on node ${name}`)].filter(Boolean);
  const left = formatIfSet(pod.remainingSeconds, (seconds) => `; ${durationText(seconds)} left`);
  return [
    ['Holder', podText(pod, lockNamespace)],
    ['  Status', printable(status.join(' ')) || undefined],
    [
      '  Holds',
      sessionState === 'blank'
        ? 'no longer, because the session of the Pod was revoked'
        : podHoldText(pod) + (left ?? ''),
    ],
  ];
}

/** Says which waiting Pods the user cannot see. Returns undefined if the queue is complete. */
export function unlistedPodsText({ pods }: LockView): string | undefined {
  if (!pods || pods.listed === 'all') return undefined;
  return pods.listed === 'none' || pods.failure !== undefined
    ? podsNotListed(pods.failure)
    : 'more Pods may be waiting in namespaces where you cannot list Pods';
}

/** Describes the queue of a record without waiters. Pods may wait outside a record that is full. */
export function emptyQueueText(record: Pick<LockRecord, 'holders'> | undefined): string {
  const isFull = (record?.holders.filter(podOfEntry).length ?? 0) >= MAX_POD_ENTRIES;
  return isFull ? 'no process is waiting, but gated Pods may be waiting' : 'nobody waits';
}

/** The command that lists all Pods of a lock. */
export function listPodsCommand({ name, namespace, pods }: LockView): string {
  const isLocal = pods?.beyondQueue.every(({ podLock }) => podLock.namespace === namespace);
  return cmd`kubectl get pods ${isLocal ? ['-n', namespace] : '-A'} -l ${`${LOCK_LABEL}=${name}`}`;
}
