/**
 * Recognizes a reservation whose Leases somebody has edited. It still holds its lock, so messages must name it and a
 * remedy that works. Nothing here decides who holds a lock.
 */
import type { Entry } from './entry.ts';
import { RESERVATION_LABEL, RESERVED_ANNOTATION, ROLE_LABEL, type Lease } from './lease.ts';
import {
  hasReservationLabel,
  isEndless,
  statedOwner,
  storedReservation,
  wasConverted,
  type Reservation,
} from './reservation.ts';
import { isSession, isSessionRevoked } from './session-lease.ts';

/** In the order of precedence: `unreserve` does not find a reservation after the first three. */
const EDITS = {
  'role-label': `its session has lost the label ${ROLE_LABEL}`,
  'reservation-label': `its session has lost the label ${RESERVATION_LABEL}`,
  entry: 'its entry in the lock names no owner',
  ttl: 'its session was given a TTL, so it expires',
  annotation: `its annotation ${RESERVED_ANNOTATION} is unreadable, or contradicts the lock`,
} as const;

export type ReservationEdit = keyof typeof EDITS;

/** What remains of a conversion in a session. */
export interface ReservedSession {
  readonly stored: Reservation | undefined;
  readonly identity: string;
  readonly edits: readonly ReservationEdit[];
}

/** `null` means that a value is unknown. */
export interface EditedReservation {
  readonly edit: ReservationEdit;
  readonly lock: string | null;
  readonly attempt: string | null;
  readonly owner: string;
  readonly reason: string | null;
  readonly fencingToken: string | null;
}

/** An entry among the holders of a lock, and the name of that lock's Lease if it is known. */
export interface Hold {
  readonly entry: Entry;
  readonly lock?: string | undefined;
}

/** Returns undefined unless the Lease is the session of a reservation, edited or not. */
export function reservedSession(lease: Lease): ReservedSession | undefined {
  if (!wasConverted(lease)) return undefined;
  const stored = storedReservation(lease);
  const edits: ReservationEdit[] = [];
  if (!isSession(lease)) edits.push('role-label');
  if (!hasReservationLabel(lease)) edits.push('reservation-label');
  if (!isEndless(lease) && !isSessionRevoked(lease)) edits.push('ttl');
  if (!stored) edits.push('annotation');
  return { stored, identity: lease.spec?.holderIdentity || lease.metadata.name, edits };
}

/** Returns undefined if the reservation is intact. The entry's owner and lock win, because `unreserve` matches those. */
export function editedReservation(
  { stored, identity, edits }: ReservedSession,
  hold?: Hold,
): EditedReservation | undefined {
  const stated = hold && statedOwner(hold.entry);
  const owner = stated ?? stored?.owner ?? identity;
  const lock = hold?.lock ?? stored?.lock ?? null;
  const found = new Set(edits);
  if (hold && stated === undefined) found.add('entry');
  if (owner !== stored?.owner || lock !== stored.lock) found.add('annotation');
  const edit = (Object.keys(EDITS) as ReservationEdit[]).find((one) => found.has(one));
  const { reason = null, fencingToken = null } = stored ?? {};
  return edit && { edit, lock, attempt: hold?.entry.id ?? null, owner, reason, fencingToken };
}

/** A clause that follows the name of the reservation, after "but". */
export function editText(edit: ReservationEdit): string {
  return EDITS[edit];
}
