import type { Lease } from '../../protocol/lease.ts';

/** Placeholder for the Lease name of an attempt on a lock server, whose locks have no Lease. */
export const NO_LEASE = '-';

/**
 * Records what the supervisor has to release if this process dies: each session from its confirmed creation until its
 * end, each attempt from before its first request until it has been removed from its lock, and each election term from
 * before the request that starts it until it has been removed from the Lease.
 */
export interface Announcer {
  sessionBegan(session: AnnouncedSession): void;
  sessionEnded(session: string): void;
  attemptBegan(session: string, attempt: string, lock: string): void;
  attemptSettled(attempt: string): void;
  /** Replaces the last term of the same election. */
  termBegan(term: AnnouncedTerm): void;
  /** Ends this term. Does nothing if another term of the election is announced. */
  termEnded(election: string, acquireTime: string): void;
  /**
   * Records the last known Lease of an attempt or a term, so that the supervisor can settle it without a read. The
   * Lease may be stale. It is undefined if this process no longer tracks it.
   *
   * @param key - the attempt id, or the name of the election's Lease
   */
  seen?(key: string, lease: Lease | undefined): void;
}

export interface AnnouncedSession {
  readonly name: string;
  readonly uid: string;
  /** Seconds. */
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
