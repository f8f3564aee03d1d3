import { AFTER_JAVA_ANNOTATION, type Lease } from './lease.ts';
import { lastWrite } from './session-lease.ts';

/** The field manager that the API server derives from the default `User-Agent` of the official Java client. */
const JAVA_MANAGER = 'Kubernetes Java Client';

/** Whether the official Java client leads, or was the last leader of a free Lease. */
export function isJavaTerm(lease: Lease): boolean {
  // A release keeps `leaseTransitions`, so the last leader still owns that field.
  const field = lease.spec?.holderIdentity ? 'f:renewTime' : 'f:leaseTransitions';
  return lastWrite(lease, field)?.manager === JAVA_MANAGER;
}

/**
 * Whether the official Java client has led in this term or the previous one. Candidates write nothing until they lead,
 * so there is no other evidence of them. Older terms do not count, because those programs may have been replaced.
 */
export function hasJavaCandidates(lease: Lease): boolean {
  const noted = lease.metadata.annotations?.[AFTER_JAVA_ANNOTATION];
  return isJavaTerm(lease) || (noted !== undefined && noted === lease.spec?.acquireTime);
}
