import { podOfEntry } from '../protocol/pod-lock/entry.ts';
import type { WaitingPod } from '../protocol/pod-lock/locking-pod.ts';
import type { ChangeTracker } from './changes.ts';
import type { LockFacts } from './facts.ts';
import type { Snapshot } from './snapshot.ts';

interface Waiter {
  readonly lock: LockFacts;
  readonly pod: WaitingPod;
  readonly position: number;
  /** Whether the Pod was reported, or waited already when the watch began. */
  readonly isKnown: boolean;
}

/**
 * Reports the Pods that wait outside a lock's record, because no Lease shows them. Every new Pod is outside for a
 * moment. So a Pod is reported only if two successive snapshots show it there.
 */
export class PodChanges {
  readonly #tracker: ChangeTracker;
  #waiters: ReadonlyMap<string, Waiter> | undefined;
  #hasUnreported = false;

  constructor(tracker: ChangeTracker) {
    this.#tracker = tracker;
  }

  /** Whether `compare` needs another snapshot even if no Pod changes. */
  get hasUnreported(): boolean {
    return this.#hasUnreported;
  }

  compare(snapshot: Snapshot): void {
    const { podLocks } = snapshot;
    if (podLocks.listed === 'none') return;
    const before = this.#waiters;
    const waiters = new Map<string, Waiter>();
    const withEntry = new Set<string | undefined>();
    for (const lock of snapshot.facts.filter((one) => one.kind === 'lock')) {
      for (const entry of [...lock.holders, ...lock.queue]) withEntry.add(podOfEntry(entry)?.uid);
      for (const [index, pod] of podLocks.beyondQueue(lock).entries()) {
        const position = lock.queue.length + index + 1;
        waiters.set(pod.uid, { lock, pod, position, isKnown: before?.has(pod.uid) ?? true });
      }
    }
    for (const [uid, { lock, pod, isKnown }] of before ?? []) {
      const { podLock, mode, permits, waitedSeconds } = podLocks.waiterView(pod);
      const details = { podLock, mode, permits, process: pod.name };
      const position = waiters.get(uid)?.position;
      const hasLeft = position === undefined && !withEntry.has(uid) && !podLocks.find(uid)?.fence;
      if (position !== undefined && !isKnown) {
        this.#tracker.emit(lock, 'waiting', { ...details, position });
      } else if (hasLeft && isKnown) {
        this.#tracker.emit(lock, 'gave-up', { ...details, waited: waitedSeconds * 1_000 });
      }
    }
    this.#waiters = waiters;
    this.#hasUnreported = [...waiters.values()].some(({ isKnown }) => !isKnown);
  }
}
