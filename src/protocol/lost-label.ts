import type { LeaseholdError } from '../util/errors.ts';
import { hasScheduleAnnotation, ROLE_LABEL, STATE_ANNOTATION, type Lease } from './lease.ts';
import { errorWithMessage, suggesting } from '../util/message.ts';

/** What a Lease with the role `state` stores. */
export type StoredKind = 'scheduled job' | 'counter, latch or barrier';

/** If the Lease of a job, counter, latch or barrier has lost its role label, returns what it stores. */
export function unlabelledKind(lease: Lease): StoredKind | undefined {
  const { metadata, spec } = lease;
  // If an election has taken the Lease over, restoring the label would stop that election.
  const isElection = Boolean(spec?.strategy) || typeof spec?.leaseTransitions === 'number';
  if (isElection || metadata.labels?.[ROLE_LABEL] !== undefined) return undefined;
  if (hasScheduleAnnotation(lease)) return 'scheduled job';
  return STATE_ANNOTATION in (metadata.annotations ?? {}) ? 'counter, latch or barrier' : undefined;
}

/** The cause and the repair, for both the library's error and the diagnosis. */
export function explainLostLabel(kind: StoredKind, lease: string, namespace: string | undefined) {
  const where = namespace ? ['-n', namespace] : [];
  return {
    cause: `Lease ${lease} stores a ${kind}, but has lost its label ${ROLE_LABEL}`,
    text: 'to continue with the stored state, restore the label',
    command: ['kubectl', 'label', 'lease', lease, ...where, `${ROLE_LABEL}=state`],
  } as const;
}

export function lostLabel(
  kind: StoredKind,
  lease: string,
  namespace: string | undefined,
): LeaseholdError {
  const { cause, text, command } = explainLostLabel(kind, lease, namespace);
  return errorWithMessage('FOREIGN_LEASE', suggesting(`${cause}; ${text}`, command));
}
