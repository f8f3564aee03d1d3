/** The format of a reservation: a hold whose session never expires. See `docs/protocol/locks.md#reservations`. */
import { invalid, unlessThrown } from '../util/errors.ts';
import { objectOf } from '../util/json-fields.ts';
import type { Entry } from './entry.ts';
import {
  annotated,
  CHALLENGE_ANNOTATION,
  RESERVATION_LABEL,
  RESERVED_ANNOTATION,
  ROLE_LABEL,
  TIMING_ANNOTATION,
  type Lease,
} from './lease.ts';
import { formatMetadata, metadataOf } from './metadata.ts';
import { isPodSession } from './pod-lock/entry.ts';
import { NEVER_EXPIRES } from './record.ts';
import { nextRenewTime } from './renew-time.ts';

export interface Reservation {
  /** The name of the lock's Lease. */
  readonly lock: string;
  readonly owner: string;
  readonly reason: string | null;
  readonly fencingToken: string;
}

/** Whether `leasehold reserve` has created this session. It may still be waiting. */
export function hasReservationLabel({ metadata }: Lease): boolean {
  return metadata.labels?.[RESERVATION_LABEL] !== undefined;
}

export function isEndless({ spec }: Lease): boolean {
  return spec?.leaseDurationSeconds === NEVER_EXPIRES;
}

/** Whether a Lease still shows a conversion, even after an edit. The TTL of a process is never endless. */
export function wasConverted(lease: Lease): boolean {
  const { labels, annotations } = lease.metadata;
  if (annotations?.[RESERVED_ANNOTATION] !== undefined) return true;
  const isOfProcess = labels?.[ROLE_LABEL] === 'session' && !isPodSession(lease);
  return isEndless(lease) && (isOfProcess || hasReservationLabel(lease));
}

/** Returns what the conversion has stored in an intact session, even if that session has been revoked since. */
export function reservationOf(session: Lease): Reservation | undefined {
  if (!hasReservationLabel(session)) return undefined;
  // Somebody has shortened the TTL, so the session expires like any other.
  if (session.spec?.holderIdentity && !isEndless(session)) return undefined;
  return storedReservation(session);
}

export function storedReservation({ metadata }: Lease): Reservation | undefined {
  const text = metadata.annotations?.[RESERVED_ANNOTATION];
  if (text === undefined) return undefined;
  const { v, lock, owner, reason, fencingToken } =
    unlessThrown(() => objectOf(JSON.parse(text))) ?? {};
  if (v !== 1 || typeof lock !== 'string' || typeof owner !== 'string') return undefined;
  if (typeof fencingToken !== 'string' || !/^\d+$/.test(fencingToken)) return undefined;
  if (!/^[a-z0-9][a-z0-9.-]*$/.test(lock)) return undefined;
  return { lock, owner, reason: typeof reason === 'string' ? reason : null, fencingToken };
}

/** Returns the session in its endless form. The new `renewTime` makes observers see the conversion as a renewal. */
export function converted(session: Lease, reservation: Reservation, wall: number): Lease {
  const renewTime = nextRenewTime(session.spec?.renewTime ?? undefined, wall);
  return {
    ...annotated(session, {
      [RESERVED_ANNOTATION]: JSON.stringify({ v: 1, ...reservation }),
      [TIMING_ANNOTATION]: null,
      [CHALLENGE_ANNOTATION]: null,
    }),
    spec: { ...session.spec, leaseDurationSeconds: NEVER_EXPIRES, renewTime },
  };
}

/** The metadata of a reservation's entry. It omits a reason that does not fit, which only the session then has. */
export function reservationMetadata(owner: string, reason: string | undefined): string {
  const withReason = reason && unlessThrown(() => formatMetadata({ owner, reason }));
  return withReason || formatMetadata({ owner });
}

/** Any client can write this metadata, so it only selects the entries whose sessions are worth reading. */
export function statedOwner(entry: Entry): string | undefined {
  const owner = metadataOf(entry)?.owner;
  return typeof owner === 'string' ? owner : undefined;
}

/** Sorts holders by their grant. The creator of a record has no fence until the next grant, and is the first. */
export function byGrantOrder(a: Entry, b: Entry): number {
  const [left, right] = [a.fence ?? 0n, b.fence ?? 0n];
  return (left === right ? a.id < b.id : left < right) ? -1 : 1;
}

export function checkOwnerName(owner: string): void {
  // After `--owner $UNSET`, the next flag would become the owner.
  if (owner.trim() === '' || owner.startsWith('-')) {
    throw invalid(
      `--owner is ${JSON.stringify(owner)}: give the name of a person, node or pipeline run. If it comes from a variable, check that the variable is set`,
    );
  }
  if (unlessThrown(() => formatMetadata({ owner })) === undefined) {
    throw invalid('--owner is too long: use at most 244 characters, where a space counts as 6');
  }
}

/** Names the owner and the reason, such as `alice ("demo")`. */
export function reservedByText({ owner, reason }: Pick<Reservation, 'owner' | 'reason'>): string {
  if (reason === null) return owner;
  // People read this, so only control characters stay escaped.
  return `${owner} (${JSON.stringify(reason).replaceAll(/\\(["\\])/g, '$1')})`;
}
