import { holderOfEntry, type ReservationHolder } from '../../diagnosis/holder/holder.ts';
import { holderName, reservationText } from '../../diagnosis/holder/name.ts';
import { endReservation } from '../../diagnosis/holder/remedy.ts';
import { validityLeftMs } from '../../diagnosis/holder/removal.ts';
import { editText } from '../../protocol/edited-reservation.ts';
import { FORMAT_VERSION, type Entry } from '../../protocol/entry.ts';
import { podOfEntry } from '../../protocol/pod-lock/entry.ts';
import { reservedByText } from '../../protocol/reservation.ts';
import type { PresentSession, SessionState } from '../../session/liveness/session-state.ts';
import { durationText } from '../../cli-runtime/output/text.ts';
import { commandText } from '../../cli-runtime/output/command-line.ts';
import { isSilent, sessionHolder, stateOf } from './session-holder.ts';

/**
 * Describes a session in a few words.
 *
 * @param silent - whether the session has stopped renewing; by default derived from the age of its last renewal
 */
export function sessionText(session: SessionState | undefined, silent?: boolean): string {
  switch (session?.state) {
    case undefined:
      return 'unknown, because the holder annotation cannot be read';
    case 'missing':
      return 'missing: its Lease was deleted';
    case 'foreign':
      if (session.reserved) return `a reservation, but ${editText('role-label')}`;
      return 'unknown: the Lease with this name is not a session';
    case 'blank':
      return 'revoked: all processes treat it as dead';
    case 'present':
      return presentText(session, silent ?? isSilent(session));
  }
}

function presentText(session: PresentSession, isLate: boolean): string {
  const holder = sessionHolder(session);
  switch (holder.kind) {
    case 'process': {
      if (session.renewedAgo === undefined) return 'exists, but its last renewal is unknown';
      const [ago, ttl] = [seconds(session.renewedAgo), seconds(session.ttl)];
      return isLate ? `not renewed for ${ago} (ttl ${ttl})` : `renewed ${ago} ago (ttl ${ttl})`;
    }
    case 'pod':
      return 'belongs to a Pod lock, and does not expire';
    case 'reservation':
      return reservationText(holder);
  }
}

/** The warning of a repair command that would end a reservation. */
export function reservationWarning(holder: ReservationHolder, namespace: string): string {
  const warning = `WARNING: this ends the reservation of ${reservedByText(holder)}, who is not notified and may still rely on it.`;
  const [{ command }] = endReservation(holder, namespace);
  return command?.[1] === 'unreserve'
    ? `${warning} The usual way to end it is: ${commandText(command)}`
    : warning;
}

export function sessionResult(session: SessionState | undefined): object | undefined {
  if (!session) return undefined;
  if (!('lease' in session)) return { state: session.state };
  const isOverdue = stateOf(session) === 'overdue';
  return {
    state: session.state === 'blank' ? 'blank' : isOverdue ? 'overdue' : 'live',
    name: session.lease.metadata.name,
    process: session.identity === '' ? null : session.identity,
    ttlSeconds: session.ttl / 1_000,
    renewedAgoSeconds: session.renewedAgo === undefined ? null : session.renewedAgo / 1_000,
  };
}

/** Formats a holder or a waiter. */
export function partyText(party: Party): string {
  return `${partyName(party)} (attempt ${party.id})`;
}

/** The entries of a lock server have no `text`. */
type Party = Pick<Entry, 'session' | 'id'> & Partial<Pick<Entry, 'text'>>;

/** The Pod or the session of a holder or waiter. */
export function partyName({ session, text = '' }: Party): string {
  const entry = { session, version: FORMAT_VERSION, text };
  return holderName(holderOfEntry(entry), 'message', podOfEntry(entry)?.namespace);
}

/**
 * Returns how many milliseconds remain until the session's process considers its own locks expired. A paused or
 * partitioned process may rely on its locks for that long.
 */
export function remainingValidityMs(session: SessionState): number {
  return session.state === 'present' ? validityLeftMs(session.ttl, session.renewedAgo) : 0;
}

export function seconds(milliseconds: number): string {
  return durationText(Math.ceil(milliseconds / 1_000));
}
