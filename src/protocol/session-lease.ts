import {
  CHALLENGE_ANNOTATION,
  CONTAINER_ANNOTATION,
  HOLDER_PRINCIPAL_ANNOTATION,
  POD_UID_LABEL,
  RESERVATION_LABEL,
  ROLE_LABEL,
  VOID_ANNOTATION,
  annotated,
  type Lease,
  type OwnerReference,
} from './lease.ts';
import { isEndless, wasConverted } from './reservation.ts';
import { DEFAULT_TTL_SECONDS } from './validity.ts';

export function newSessionLease(session: {
  name: string;
  namespace: string;
  identity: string;
  ttl: number;
  now: string;
  owner: OwnerReference | undefined;
  principal?: string | undefined;
  container?: string | undefined;
  isReservation?: boolean;
}): Lease {
  const { owner, container, principal } = session;
  const annotations = {
    ...(container === undefined ? {} : { [CONTAINER_ANNOTATION]: container }),
    ...(principal === undefined ? {} : { [HOLDER_PRINCIPAL_ANNOTATION]: principal }),
  };
  return {
    metadata: {
      name: session.name,
      namespace: session.namespace,
      labels: {
        [ROLE_LABEL]: 'session',
        // The operator selects the sessions of a Pod by this label.
        ...(owner ? { [POD_UID_LABEL]: owner.uid } : {}),
        ...(session.isReservation ? { [RESERVATION_LABEL]: 'true' } : {}),
      },
      ...(Object.keys(annotations).length === 0 ? {} : { annotations }),
      ...(owner ? { ownerReferences: [owner] } : {}),
    },
    spec: {
      holderIdentity: session.identity,
      leaseDurationSeconds: session.ttl,
      acquireTime: session.now,
      renewTime: session.now,
    },
  };
}

/** Whether this Lease is a session. Leasehold revokes only Leases that pass this check. */
export function isSession(lease: Lease): boolean {
  return lease.metadata.labels?.[ROLE_LABEL] === 'session' && !lease.spec?.strategy;
}

/** Whether the session was revoked. A revoked session counts as dead for all processes, and loses all its locks. */
export function isSessionRevoked(lease: Lease): boolean {
  return !lease.spec?.holderIdentity;
}

/**
 * Returns a string that changes with each renewal of the session. The resourceVersion is not suitable, because other
 * writes change it too. For example, adding a label would make a dead session look alive.
 */
export function heartbeat(lease: Lease | undefined, uid: string): string {
  // A Lease that was deleted and recreated has another uid, and also counts as missing.
  if (!lease || lease.metadata.uid !== uid) return 'missing';
  return `${lease.spec?.holderIdentity ?? ''} ${lease.spec?.renewTime ?? ''}`;
}

/** Returns the session's Lease in its revoked form, with an empty `holderIdentity`. */
export function asRevoked(lease: Lease, now: string): Lease {
  // A revoked session is kept for its TTL, which for a reservation would never end.
  const ttl = wasConverted(lease) &&
    isEndless(lease) && { leaseDurationSeconds: DEFAULT_TTL_SECONDS };
  return {
    ...annotated(lease, { [CHALLENGE_ANNOTATION]: undefined }),
    spec: { ...lease.spec, ...ttl, holderIdentity: '', renewTime: now },
  };
}

/**
 * Returns the ids of the attempts that the session's owner has abandoned. All processes treat the entries of these
 * attempts as dead.
 */
export function abandonedAttempts(lease: Lease): ReadonlySet<string> {
  const text = lease.metadata.annotations?.[VOID_ANNOTATION] ?? '';
  return new Set(text.split(' ').filter((id) => id !== ''));
}

/**
 * When the API server last stored a renewal, by the server's clock. The result is Unix time in ms, with a precision of
 * one second.
 */
export function renewedAtServer(lease: Lease): number | undefined {
  return lastWrite(lease, 'f:renewTime')?.at;
}

/** The field manager that last wrote `spec.holderIdentity`. For a revoked session, this identifies the revoker. */
export function revokerOf(lease: Lease): string | undefined {
  return lastWrite(lease, 'f:holderIdentity')?.manager;
}

/** The last write of a field of the `spec`, such as `f:renewTime`. */
export function lastWrite(
  lease: Lease,
  field: string,
): { at: number; manager: string | undefined } | undefined {
  let latest: { at: number; manager: string | undefined } | undefined;
  for (const { fieldsV1, time, manager } of lease.metadata.managedFields ?? []) {
    const spec = fieldsV1?.['f:spec'];
    if (typeof spec !== 'object' || spec === null || !(field in spec)) continue;
    const at = Date.parse(time ?? '');
    if (!Number.isNaN(at) && (latest === undefined || at > latest.at)) latest = { at, manager };
  }
  return latest;
}

/**
 * Whether the session had already expired when it was created, as after a restore from a backup. No process renews such
 * a copy, even if its Pod still runs. This compares two clocks, so it is no proof of death.
 */
export function seemsRestored({ metadata, spec }: Lease): boolean {
  const ageMs = Date.parse(metadata.creationTimestamp ?? '') - Date.parse(spec?.renewTime ?? '');
  return ageMs > (spec?.leaseDurationSeconds ?? Infinity) * 1_000;
}
