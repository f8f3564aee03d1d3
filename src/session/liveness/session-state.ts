import { reservedSession, type ReservedSession } from '../../protocol/edited-reservation.ts';
import { pause } from '../../util/clock.ts';
import type { Lease } from '../../protocol/lease.ts';
import {
  heartbeat,
  isSessionRevoked,
  isSession,
  renewedAtServer,
  abandonedAttempts,
} from '../../protocol/session-lease.ts';
import type { CasContext } from '../../kube/lease/compare-and-swap.ts';
import { unlessNotFound } from '../../kube/status-error.ts';

/** The state of another process's session, as read from the API server. */
export type SessionState =
  | { readonly state: 'missing' }
  /** `reserved` is set for the session of a reservation that has lost its role label. */
  | { readonly state: 'foreign'; readonly reserved?: ReservedSession }
  | {
      /** `blank` means that the session was revoked and is dead. `present` means that it exists and is not revoked. */
      readonly state: 'blank' | 'present';
      readonly lease: Lease;
      /** The name of the session's Pod or host. Empty if the session is revoked. */
      readonly identity: string;
      /** In milliseconds. */
      readonly ttl: number;
      /** Milliseconds since the session's last renewal, by the API server's clock. The precision is one second. */
      readonly renewedAgo: number | undefined;
      /**
       * The ids of the attempts that the session has abandoned. All processes ignore the lock entries of these
       * attempts.
       */
      readonly void: ReadonlySet<string>;
    };

export type PresentSession = Extract<SessionState, { lease: Lease }>;

const OBSERVE_EVERY_MS = 250;

export async function readSession(
  { api }: Pick<CasContext, 'api'>,
  name: string,
  uid?: string,
): Promise<SessionState> {
  const outcome = unlessNotFound(await api.get(name), `session ${name}`);
  if (!outcome) return { state: 'missing' };
  return sessionState(outcome.body, outcome.serverTime, uid);
}

/** @param serverTime - the server's clock when it returned the Lease: milliseconds since the epoch */
export function sessionState(
  lease: Lease,
  serverTime: number | undefined,
  uid?: string,
): SessionState {
  if (uid !== undefined && lease.metadata.uid !== uid) return { state: 'missing' };
  if (!isSession(lease)) {
    const reserved = reservedSession(lease);
    return { state: 'foreign', ...(reserved && { reserved }) };
  }
  const renewedAt = renewedAtServer(lease);
  return {
    state: isSessionRevoked(lease) ? 'blank' : 'present',
    lease,
    identity: lease.spec?.holderIdentity ?? '',
    ttl: (lease.spec?.leaseDurationSeconds ?? 0) * 1_000,
    renewedAgo:
      renewedAt === undefined || serverTime === undefined
        ? undefined
        : Math.max(0, serverTime - renewedAt),
    void: abandonedAttempts(lease),
  };
}

/**
 * Whether the attempt is certainly dead. That is the case if the session is revoked, or if the session lists the
 * attempt as abandoned.
 */
export function isKnownDead(session: SessionState, attempt: string): boolean {
  if (session.state === 'blank') return true;
  return session.state === 'present' && session.void.has(attempt);
}

export function isAbandoned(session: SessionState, attempt: string): boolean {
  return 'void' in session && session.void.has(attempt);
}

/**
 * Returns how long it can take to see a renewal of a live session. That is the longest possible renewal interval
 * (TTL / 3) plus an allowance for delays (TTL / 10). It ignores a shorter interval that the Lease states, because a
 * revocation follows this wait.
 */
export function observationTime(session: PresentSession): number {
  return session.ttl / 3 + session.ttl / 10;
}

export interface Observed {
  readonly session: SessionState;
  readonly renewed: boolean;
}

/**
 * Polls a session every 250 ms. Stops when the session is renewed, when it ends, or when `observationTime()` has
 * passed.
 */
export async function observeSession(
  context: CasContext,
  session: PresentSession,
): Promise<Observed> {
  const { clock } = context;
  const { name, uid = '' } = session.lease.metadata;
  const until = clock.now() + observationTime(session);
  const before = heartbeat(session.lease, uid);
  let latest: SessionState = session;
  while (clock.now() < until && latest.state === 'present') {
    await pause(clock, Math.min(OBSERVE_EVERY_MS, until - clock.now()));
    latest = await readSession(context, name, uid);
    if (latest.state === 'present' && heartbeat(latest.lease, uid) !== before) {
      return { session: latest, renewed: true };
    }
  }
  return { session: latest, renewed: false };
}
