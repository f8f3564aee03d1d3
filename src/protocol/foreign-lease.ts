import type { LeaseholdError } from '../util/errors.ts';
import { hasScheduleAnnotation, ROLE_LABEL, type Lease } from './lease.ts';
import { lostLabel, unlabelledKind } from './lost-label.ts';
import { errorWithMessage, suggesting } from '../util/message.ts';

const USERS: Readonly<Record<string, string>> = {
  lock: 'a lock uses it',
  session: 'it is the session of a process',
  state: 'a counter, a latch or a barrier uses it',
  server: 'a lock server uses it',
};

/**
 * The error for a Lease that is already used for another purpose. The message does not suggest deleting the Lease,
 * because that could make a scheduled job run twice, or a counter repeat its numbers.
 *
 * @param wanted - what the caller expected the Lease to be, such as `lock`
 */
export function foreignLease(lease: Lease, wanted: string): LeaseholdError {
  const { name, namespace } = lease.metadata;
  const stored = unlabelledKind(lease);
  if (stored === wanted) return lostLabel(stored, name, namespace);
  const where = namespace === undefined ? [] : ['-n', namespace];
  const intro = `Lease ${name} cannot be used for this ${wanted}: ${userOf(lease)}. Use another name; to see who uses this one`;
  return errorWithMessage(
    'FOREIGN_LEASE',
    suggesting(intro, ['leasehold', 'describe', name, ...where]),
  );
}

function userOf(lease: Lease): string {
  const { metadata, spec } = lease;
  const role = unlabelledKind(lease) ? 'state' : metadata.labels?.[ROLE_LABEL];
  if (spec?.strategy) {
    return `the coordinated leader election of Kubernetes uses it (strategy ${spec.strategy})`;
  }
  if (role === undefined) return `it has no label ${ROLE_LABEL}, so another program uses it`;
  if (hasScheduleAnnotation(lease)) return 'a scheduled job uses it';
  return USERS[role] ?? `it has the label ${ROLE_LABEL}=${role}`;
}
