/** Applies `diagnosis/holder` to the sessions that repair commands read one by one, without a snapshot. */
import {
  holderOfEntry,
  holderOfSession,
  reservationOwner,
  type Holder,
} from '../../diagnosis/holder/holder.ts';
import { holderState, type HolderState } from '../../diagnosis/holder/state.ts';
import {
  reservedSession,
  type Hold,
  type ReservedSession,
} from '../../protocol/edited-reservation.ts';
import { isPodSession, type EntryPod } from '../../protocol/pod-lock/entry.ts';
import { silentAfter } from '../../protocol/renewal-timing.ts';
import type { PresentSession, SessionState } from '../../session/liveness/session-state.ts';

export function entryHolder(hold: Hold, session: SessionState | undefined): Holder<EntryPod> {
  return holderOfEntry(hold.entry, reservationOwner(reservedIn(session), hold));
}

/** @param hold - if the session is known to hold a lock */
export function sessionHolder({ lease, identity }: PresentSession, hold?: Hold): Holder {
  const { name, namespace = '' } = lease.metadata;
  return holderOfSession({
    namespace,
    lease: name,
    process: identity || null,
    podLock: isPodSession(lease),
    ...reservationOwner(reservedSession(lease), hold),
  });
}

/** A session whose last renewal is unknown counts as live, so that a repair warns of it. */
export function stateOf(session: PresentSession): HolderState {
  const { state, lease, ttl, renewedAgo = 0 } = session;
  return holderState(sessionHolder(session), {
    isRevoked: state === 'blank',
    renewedAgoMs: renewedAgo,
    silentAfterMs: silentAfter(lease, ttl),
    ttlMs: ttl,
  });
}

/** Whether the session has missed a renewal. */
export function isSilent(session: PresentSession): boolean {
  return ['silent', 'overdue'].includes(stateOf(session));
}

function reservedIn(session: SessionState | undefined): ReservedSession | undefined {
  if (session?.state === 'foreign') return session.reserved;
  return session?.state === 'present' ? reservedSession(session.lease) : undefined;
}
