import type { EditedReservation } from '../protocol/edited-reservation.ts';
import type { Metadata } from '../protocol/metadata.ts';
import type { Reservation } from '../protocol/reservation.ts';
import type { LockPodsView, PodLockView } from './pod-locks.ts';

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

/** A holder or waiter. */
export interface EntryView {
  readonly attempt: string;
  readonly session: string;
  readonly sessionState: SessionState;
  readonly sessionRemainingSeconds: number | null;
  readonly sessionAgeSeconds: number | null;
  readonly ttlSeconds: number;
  readonly silentSeconds: number | null;
  readonly process: string | null;
  /** A Pod in the lock's namespace. For a Pod in another namespace, only `podLock` is set. */
  readonly pod: string | null;
  readonly podLock: PodLockView | null;
  readonly reservation?: Reservation;
  readonly editedReservation?: EditedReservation;
  readonly mode: string;
  readonly permits: number | null;
  readonly statedPermits: number | null;
  readonly metadata: Metadata | null;
  readonly member: boolean;
  readonly lockDelaySeconds: number;
  readonly formatVersion: number;
  readonly void: boolean;
  readonly challenged: boolean;
  readonly since: string | null;
}

export interface HolderView extends EntryView {
  /**
   * The token that the holder has received. The application's `held.fence` may be higher, because that token also counts
   * handovers within the process. If the holder created the Lease, null until the Lease is next rewritten.
   */
  readonly fencingToken: string | null;
  readonly releaseRequested: string | null;
  readonly heldSeconds: number | null;
}

export interface WaiterView extends EntryView {
  readonly waitedSeconds: number | null;
}

interface PermitsView {
  readonly held: number;
  /** The lowest limit among the holders. After a resize to fewer permits, `held` may exceed this limit. */
  readonly limit: number;
  readonly stated: number;
  readonly resized: boolean;
}

export interface LockView extends LeaseNames {
  readonly kind: 'Lock';
  readonly state: LockState;
  /** Set if the lock was resized to 0 permits. Its holders keep it, and nobody else can acquire it. */
  readonly paused?: true;
  readonly mode: string | null;
  readonly permits: PermitsView | null;
  readonly holders: readonly HolderView[];
  readonly queue: readonly WaiterView[];
  readonly longestWaitSeconds: number | null;
  readonly unreadableHolders: readonly string[];
  readonly unreadableQueue: readonly string[];
  /** The sessions of unreadable holders, guessed from their attempt ids. Omits holders that match no session. */
  readonly probableHolders: readonly Pick<
    EntryView,
    'attempt' | 'session' | 'sessionState' | 'process' | 'pod' | 'reservation' | 'editedReservation'
  >[];
  readonly pods: LockPodsView | null;
  /** The lock server that keeps the lock. */
  readonly server?: string;
  /** The totals, where `holders` or `queue` may be incomplete. */
  readonly holding?: number;
  readonly waiting?: number;
}

export interface DeadlockMemberView extends Pick<EntryView, 'session' | 'process' | 'pod'> {
  /** The lock that this process holds. The previous process in the cycle waits for this lock. */
  readonly holds: LeaseNames;
  readonly waitsFor: LeaseNames;
  /** The attempt id of the waiter. If another task of the same process holds the lock, the attempt id of that task. */
  readonly attempt: string;
  readonly waitedSeconds: number | null;
}

export interface DeadlockView {
  readonly kind: 'Deadlock';
  readonly proof: 'certain' | 'likely' | 'possible';
  readonly members: readonly DeadlockMemberView[];
}
