import type { Entry } from '../../protocol/entry.ts';
import type { EntryPod } from '../../protocol/pod-lock/entry.ts';
import type { PodLockState } from '../../protocol/pod-lock/states.ts';
import type { LockRecord } from '../../protocol/record.ts';
import type { Holder } from '../holder/holder.ts';
import { holderName } from '../holder/name.ts';
import type { Restart } from '../holder/restart.ts';
import type { HolderState } from '../holder/state.ts';

export interface ObservedEntry extends Entry {
  readonly holder: Holder<EntryPod>;
  readonly state: HolderState;
  readonly restart: Restart | undefined;
  readonly renewedAt: number | undefined;
  /** The TTL after which waiters revoke the session: the longer one of the entry's and the session's. */
  readonly sessionTtl: number;
}

/** The facts about one lock. Times are in milliseconds since the epoch. */
export interface ObservedLock extends Pick<
  LockRecord,
  | 'unreadableHolders'
  | 'unreadableQueue'
  | 'resized'
  | 'pause'
  | 'hasFinalizers'
  | 'isTerminating'
  | 'releaseRequests'
> {
  readonly namespace: string;
  readonly name: string;
  readonly lease: string;
  /** The lock server that keeps the lock in memory, if it has no Lease. */
  readonly server: string | undefined;
  readonly holders: readonly ObservedEntry[];
  readonly queue: readonly ObservedEntry[];
  /** The number of waiters for which `queue` has no room. */
  readonly beyondQueue: number;
  /** Set if Pods hold or request the lock by their label. */
  readonly pods?: PodLockState | undefined;
  /** The owner of the live session that the first unreadable holder probably belongs to. */
  readonly probableHolder: Holder | undefined;
  /** The `holderIdentity`, if somebody else has overwritten it. Empty if it was cleared. */
  readonly editedHolder?: string;
  /** Since when the lock has had the same holders, and waiters if it has any. */
  readonly movedAt: number | undefined;
}

/** Whether the holder or waiter may still act. */
export function mayBeAlive({ state }: ObservedEntry): boolean {
  return state === 'live' || state === 'silent';
}

export function ownerName({ holder }: ObservedEntry, { namespace }: ObservedLock): string {
  return holderName(holder, 'cause', namespace);
}

export function waitingText({ queue, beyondQueue }: ObservedLock): string {
  const waiting = queue.filter(mayBeAlive).length + beyondQueue;
  return waiting === 0
    ? 'nobody is waiting'
    : `${waiting} ${waiting === 1 ? 'waiter is' : 'waiters are'} queued`;
}
