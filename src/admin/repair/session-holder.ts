/** Applies `diagnosis/holder` to the sessions that repair commands read one by one, without a snapshot. */
import { holderOfEntry, holderOfSession, type Holder } from '../../diagnosis/holder/holder.ts';
import { holderState, type HolderState } from '../../diagnosis/holder/state.ts';
import type { Entry } from '../../protocol/entry.ts';
import { isPodSession, type EntryPod } from '../../protocol/pod-lock/entry.ts';
import { silentAfter } from '../../protocol/renewal-timing.ts';
import { reservationOf } from '../../protocol/reservation.ts';
import type { PresentSession, SessionState } from '../../session/liveness/session-state.ts';

export function entryHolder(entry: Entry, session: SessionState | undefined): Holder<EntryPod> {
  const reservation = session?.state === 'present' ? reservationOf(session.lease) : undefined;
  return holderOfEntry(entry, { reservation });
}

export function sessionHolder({ lease, identity }: PresentSession): Holder {
  const { name, namespace = '' } = lease.metadata;
  return holderOfSession({
    namespace,
    lease: name,
    process: identity || null,
    podLock: isPodSession(lease),
    reservation: reservationOf(lease),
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
