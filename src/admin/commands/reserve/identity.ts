import type { Identity } from '../../../client/identity.ts';
import { reservationMetadata } from '../../../protocol/reservation.ts';

/**
 * A queue entry has the owner twice: in its metadata, and in the name of its session. This limit for both leaves room
 * for a user name of 130 characters within the guard's 576.
 */
const MAX_METADATA_AND_PREFIX = 264;

/** The session names no Pod and is unknown to a supervisor, because it must outlive both. */
export function reservationIdentity(owner: string, reason: string | undefined): Identity {
  const maxPrefixLength = MAX_METADATA_AND_PREFIX - reservationMetadata(owner, reason).length;
  return { name: owner, owner: undefined, isReservation: true, maxPrefixLength };
}
