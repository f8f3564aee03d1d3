import type { ReservedSession } from '../protocol/edited-reservation.ts';
import type { Problem } from './problem.ts';
import { revokeSession } from './remedies.ts';

interface ObservedSession {
  readonly namespace: string;
  readonly lease: string;
  /** Undefined if the session was revoked. */
  readonly process: string | undefined;
  readonly lockingPod: string | undefined;
  readonly reserved: ReservedSession | undefined;
  readonly startedAt: number | undefined;
  readonly renewedAt: number | undefined;
  readonly ttlSeconds: number;
}

export type SessionProblem = Problem<'not-renewed' | 'not-deleted'>;

export function diagnoseSession(session: ObservedSession, now: number): SessionProblem[] {
  const { namespace, lease, process, ttlSeconds } = session;
  // Nobody renews the session of a Pod lock, and the operator deletes it.
  if (session.lockingPod !== undefined) return [];
  // Nobody renews that of a reservation either. Its lock has the problem if it expires.
  if (session.reserved && process !== undefined) return [];
  const since = session.renewedAt ?? session.startedAt;
  // Compares whole seconds, like `leasehold ls`.
  const silentSeconds = Math.floor((now - (since ?? 0)) / 1_000);
  // A revoked session is normally deleted after another TTL.
  if (silentSeconds <= (process === undefined ? 2 : 1) * ttlSeconds) return [];
  const revoke = revokeSession(lease, namespace);
  if (process === undefined) {
    const cause = `the revoked session ${lease} has not been deleted, which is harmless`;
    return [
      {
        kind: 'not-deleted',
        severity: 'info',
        since,
        cause,
        remedy: [{ ...revoke, text: 'to delete the session' }],
      },
    ];
  }
  const cause = `session ${lease} is overdue: its process has died, or cannot renew`;
  return [{ kind: 'not-renewed', severity: 'warning', since, cause, remedy: [revoke] }];
}
