import type { Lease } from '../../protocol/lease.ts';

/** Used instead of a Lease name for locks on a lock server, because those locks are not stored in Leases. */
export const NO_LEASE = '-';

/**
 * Notifies the supervisor (`leasehold run`) of everything that it must release if this process dies:
 *
 * - A session, from its confirmed creation until its end.
 * - An attempt (one acquisition of a lock), from before its first request until it is removed from the lock.
 * - A leader's term, from before the request that starts it until it is removed from the Lease.
 */
export interface Announcer {
  sessionBegan(session: AnnouncedSession): void;
  sessionEnded(session: string): void;
  attemptBegan(session: string, attempt: string, lock: string): void;
  attemptSettled(attempt: string): void;
  /** Announces a leadership term. It replaces any term announced earlier for the same election. */
  termBegan(term: AnnouncedTerm): void;
  /** Withdraws the term with this `acquireTime`. Does nothing if a different term is announced for the election. */
  termEnded(election: string, acquireTime: string): void;
  /**
   * Passes the last known Lease of a lock or election to the supervisor, which can then release it without a GET. The
   * Lease may be stale. `lease` is undefined if this process no longer tracks it.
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
}

export interface AnnouncedTerm {
  readonly election: string;
  readonly identity: string;
  readonly acquireTime: string;
}

export const SILENT: Announcer = {
  sessionBegan: () => undefined,
  sessionEnded: () => undefined,
  attemptBegan: () => undefined,
  attemptSettled: () => undefined,
  termBegan: () => undefined,
  termEnded: () => undefined,
};
