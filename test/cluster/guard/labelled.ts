import type { Lease } from '../../../src/protocol/lease.ts';
import type { Change } from './attacks.ts';
import { guarded, thief, victim } from './pods.ts';
import { ENFORCED } from '../../../harness/cluster/guarded.ts';
import { PRINCIPAL, create, uniqueName, held, heldSpec } from './leases.ts';

/**
 * The label that enables the guard. The helpers in this file set it on the Lease of a single election, not on the
 * namespace.
 */

export const LABEL = 'leasehold.dev/guard';
export const ROLE = 'leasehold.dev/role';
/**
 * A label that has no meaning to the guard. A Lease without a holder needs at least one label or annotation. Otherwise
 * the API server stores no managedFields for the Lease.
 */
export const OTHER = { app: 'orders' };

/** Creates an election whose leader is the pod `victim`. */
export function led(labels: object = ENFORCED, leaseDurationSeconds = 120): Promise<Lease> {
  const annotations = { [PRINCIPAL]: victim.principal };
  const metadata = { name: uniqueName('election'), labels, annotations };
  return create(victim, held(victim, { metadata, spec: { leaseDurationSeconds } }));
}

/** Creates an election without a leader, as an administrator would. */
export function free(labels: object = ENFORCED): Promise<Lease> {
  return guarded.force({ metadata: { name: uniqueName('free'), labels } });
}

/** Returns the change with which the attacking pod `thief` makes itself the leader. */
export const taken = (): Change => ({
  metadata: { annotations: { [PRINCIPAL]: thief.principal } },
  spec: { ...heldSpec('thief'), leaseTransitions: 1 },
});
/** Combines a change of labels with another change. */
export const labelled = (labels: object | null, change: Change = {}): Change => ({
  ...change,
  metadata: { ...change.metadata, labels },
});
