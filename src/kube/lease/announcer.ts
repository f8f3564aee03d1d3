import type { Lease } from '../../protocol/lease.ts';

/** Used instead of a Lease name for locks on a lock server, because those locks are not stored in Leases. */
export const NO_LEASE = '-';

/**
 * Registers with the supervisor (`leasehold run`) everything that must be released if this process dies. The supervisor
 * tracks:
 *
 * - Each session, from its confirmed creation until its end.
 * - Each attempt (one acquisition of a lock), from before its first request until its removal from the lock.
 * - Each leadership term, from before the request that starts the term until its removal from the Lease.
 */
export interface Announcer {
  sessionBegan(session: AnnouncedSession): void;
  sessionEnded(session: string): void;
  attemptBegan(session: string, attempt: string, lock: string): void;
  attemptSettled(attempt: string): void;
  /** Notifies the supervisor of a new leadership term. The supervisor forgets any earlier term of the same election. */
  termBegan(term: AnnouncedTerm): void;
  /**
   * Notifies the supervisor that the leadership term with this `acquireTime` has ended. Does nothing if the supervisor
   * tracks a different term of the election.
   */
  termEnded(election: string, acquireTime: string): void;
  /**
   * Passes the last known Lease of a lock or election to the supervisor. If this process dies, the supervisor can then
   * release the Lease without a GET. The Lease may be stale. `lease` is undefined if this process no longer tracks the
   * Lease.
   *
   * @param key - the attempt id, or the name of the election's Lease
   */
  seen?(key: string, lease: Lease | undefined): void;
}

export interface AnnouncedSession {
  readonly name: string;
  readonly uid: string;
  /** The session's TTL, in seconds. */
  readonly ttl: number;
  /** How long the supervisor waits after the death of the process. Undefined for the default. */
  readonly crashDelayMs?: number | undefined;
}

export interface AnnouncedTerm {
  readonly election: string;
  readonly identity: string;
  readonly acquireTime: string;
  /** See {@link AnnouncedSession.crashDelayMs}. */
  readonly crashDelayMs?: number | undefined;
}

export const SILENT: Announcer = {
  sessionBegan: () => undefined,
  sessionEnded: () => undefined,
  attemptBegan: () => undefined,
  attemptSettled: () => undefined,
  termBegan: () => undefined,
  termEnded: () => undefined,
};
