import type { Lease } from '../../protocol/lease.ts';

/** Stands for the lock of an attempt that no Lease names: a lock server knows it. */
export const NO_LEASE = '-';

/**
 * Is told what somebody has to release if this process dies: each session from its confirmed
 * creation until its end, each attempt from before its first request until it has left its lock,
 * and each term of an election from before the request that begins it until it has left the Lease.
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
   * The last known Lease with an attempt or a term, so that nobody has to read it before settling
   * it. It may be outdated. Undefined if this process does not follow the Lease any more.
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
