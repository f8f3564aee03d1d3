import type { Metadata } from '../protocol/metadata.ts';
import type { deadlocksIn } from './deadlocks.ts';
import type { Facts } from './facts.ts';
import type { PodLockView } from './pod-locks.ts';
import type { Snapshot } from './snapshot.ts';
import type { eventsOf } from './surroundings.ts';

export interface LeaseNames {
  readonly namespace: string;
  /**
   * The name that applications use. If this is not a valid Kubernetes name, `lease` has a sanitized form of the name.
   */
  readonly name: string;
  readonly lease: string;
}

/**
 * The state of a session as other processes see it.
 *
 * - `overdue`: the session was not renewed for its TTL, so a waiter may revoke it.
 * - `blank`: the session was revoked.
 * - `missing`: no session with this name and uid exists.
 */
export type SessionState = 'live' | 'overdue' | 'blank' | 'missing';

/**
 * The state of a lock.
 *
 * - `held`: the holder is alive.
 * - `free`: there is no holder.
 * - `unreadable`: the annotation of a holder cannot be parsed, which blocks the lock.
 * - `void`: the Lease lists a holder, but the holder's process has canceled that acquisition.
 *
 * Any other value is the worst {@link SessionState} among the holders.
 */
export type LockState = 'held' | 'free' | 'overdue' | 'blank' | 'missing' | 'void' | 'unreadable';

export type EntryView = ReturnType<Snapshot['entry']>;
export type LockView = ReturnType<Snapshot['lock']>;
export type HolderView = LockView['holders'][number];
export type WaiterView = LockView['queue'][number];
export type LockPodsView = NonNullable<LockView['pods']>;
export type ElectionView = ReturnType<Snapshot['election']>;
export type LastTermView = NonNullable<ElectionView['last']>;
export type SessionView = ReturnType<Snapshot['session']>;
export type ScheduleView = ReturnType<Snapshot['schedule']>;
export type RunView = NonNullable<ScheduleView['run']>;
export type LastRunView = ScheduleView['lastRuns'][number];
export type StateView = ReturnType<Snapshot['state']>;
export type LockServerView = ReturnType<Snapshot['server']>;
export type OtherView = ReturnType<Snapshot['other']>;
export type View = ReturnType<Snapshot[Facts['kind']]>;

export type EventView = NonNullable<Awaited<ReturnType<typeof eventsOf>>>[number];
export type DeadlockView = ReturnType<typeof deadlocksIn>[number];
export type DeadlockMemberView = DeadlockView['members'][number];

/**
 * One change, as `leasehold watch -o json` prints it. The format is stable and documented in `docs/cli-json.md`. `null`
 * means that a field does not apply or is unknown. Seconds have at most three decimals.
 */
export interface Change extends LeaseNames {
  readonly kind: 'Change';
  /** When this process observed the change, in RFC 3339 format. */
  readonly time: string;
  readonly type: ChangeType;
  readonly attempt: string | null;
  /** The session that the change concerns, such as the one that acquired or released the lock. */
  readonly session: string | null;
  /** The process that owns `session`. For an election, the leader. */
  readonly process: string | null;
  /** The Pod that holds or waits by its label. */
  readonly podLock: PodLockView | null;
  readonly from: string | null;
  /** The names of the Pods whose sessions are in `from`. */
  readonly fromPods: readonly string[] | null;
  /** The position in the queue, starting at 1. */
  readonly position: number | null;
  readonly waitedSeconds: number | null;
  /** How long the lock was held, or how long the leader's term or the session lasted. */
  readonly heldSeconds: number | null;
  /** The value that is stored in the entry. `fencingToken` is what the holder has received. */
  readonly fence: string | null;
  readonly fencingToken: string | null;
  /** `exclusive`, `shared` (a reader) or `permit`. */
  readonly mode: string | null;
  /**
   * The number of permits that the holder or waiter has requested. For a `resized` change, the semaphore's new limit.
   */
  readonly permits: number | null;
  readonly metadata: Metadata | null;
  readonly reason: string | null;
}

/**
 * The type of a change that `leasehold watch` reports.
 *
 * - `lost`: a holder's session was revoked or deleted before the holder released the lock.
 * - `dropped`: a waiter's session was revoked or deleted.
 * - `*-overdue`: no renewal of a session or leader was seen for a full TTL.
 * - `*-renewed`: an overdue session or leader has renewed again.
 */
export type ChangeType =
  | 'acquired'
  | 'waiting'
  | 'granted'
  | 'released'
  | 'lost'
  | 'gave-up'
  | 'asked-to-release'
  | 'dropped'
  | 'unreadable'
  | 'resized'
  | 'session-began'
  | 'session-ended'
  | 'session-revoked'
  | 'session-overdue'
  | 'session-renewed'
  | 'leading'
  | 'resigned'
  | 'resign-requested'
  | 'leader-overdue'
  | 'leader-renewed';
