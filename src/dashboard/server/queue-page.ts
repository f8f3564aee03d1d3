import type { PodLockView } from '../../inspect/pod-locks.ts';
import type { Snapshot } from '../../inspect/snapshot.ts';
import type { View } from '../../inspect/views.ts';
import {
  nameInLock,
  parseTimestamp,
  QUEUE_PAGE_SIZE,
  type QueuePage,
  type QueueQuery,
  type Waiter,
} from '../shared/messages.ts';

/** Returns all waiters of a lock in order: those in the record's queue, and then the Pods beyond it. */
export function waitersOf(view: View | undefined, snapshot: Snapshot): Waiter[] {
  if (view?.kind !== 'Lock') return [];
  const { namespace, queue, pods } = view;
  const waiters = [
    ...queue.map((entry) => ({ ...entry, entry })),
    ...(pods?.beyondQueue ?? []).map((pod) => ({ ...pod, ...WITHOUT_ENTRY })),
  ];
  return waiters.map((waiter, index) => {
    const { podLock, mode, permits, since, entry } = waiter;
    return {
      position: index + 1,
      name: nameInLock(waiter, namespace),
      since: createdAt(podLock, snapshot) ?? parseTimestamp(since),
      mode,
      permits,
      podLock,
      entry,
    };
  });
}

const WITHOUT_ENTRY = { entry: null, pod: null, process: null, session: '' };

/** A Pod waits from its creation, although it may get an entry in the queue much later. */
export function createdAt(pod: PodLockView | null, { podLocks }: Snapshot): number | undefined {
  return pod ? podLocks.find(pod.uid)?.createdAt : undefined;
}

/** Selects the waiters to send to the browser. If the queue has shrunk, returns its last page. */
export function queuePage(waiters: readonly Waiter[], { from, search }: QueueQuery): QueuePage {
  const wanted = search.trim().toLowerCase();
  // `backup-1` must not be pages behind `backup-10` and `backup-100`. A name may follow `Pod` or a namespace.
  const isExact = ({ name }: Waiter): boolean => name.toLowerCase().split(/[ /]/).at(-1) === wanted;
  const matches = waiters
    .filter(({ name }) => name.toLowerCase().includes(wanted))
    .sort((a, b) => Number(isExact(b)) - Number(isExact(a)));
  const lastPage = Math.floor((matches.length - 1) / QUEUE_PAGE_SIZE) * QUEUE_PAGE_SIZE;
  const start = Math.max(0, Math.min(from, lastPage));
  return {
    from: start,
    matches: matches.length,
    waiters: matches.slice(start, start + QUEUE_PAGE_SIZE),
  };
}
