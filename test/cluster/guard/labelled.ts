import type { Lease } from '../../../src/protocol/lease.ts';
import type { Change } from './attacks.ts';
import { guarded, thief, victim } from './pods.ts';
import { ENFORCED } from '../../../harness/cluster/guarded.ts';
import { PRINCIPAL, create, uniqueName, held, heldSpec } from './leases.ts';

/** Helpers for single elections that have the guard's label, in a namespace without the label. */

export const LABEL = 'leasehold.dev/guard';
export const ROLE = 'leasehold.dev/role';
/** Without any label or annotation the API server would keep no managedFields of a free Lease. */
export const OTHER = { app: 'orders' };

/** Creates an election that the victim leads. */
export function led(labels: object = ENFORCED, leaseDurationSeconds = 120): Promise<Lease> {
  const annotations = { [PRINCIPAL]: victim.principal };
  const metadata = { name: uniqueName('election'), labels, annotations };
  return create(victim, held(victim, { metadata, spec: { leaseDurationSeconds } }));
}

/** Creates an election without a leader, as an administrator would. */
export function free(labels: object = ENFORCED): Promise<Lease> {
  return guarded.force({ metadata: { name: uniqueName('free'), labels } });
}

/** The change with which the thief takes over. */
export const taken = (): Change => ({
  metadata: { annotations: { [PRINCIPAL]: thief.principal } },
  spec: { ...heldSpec('thief'), leaseTransitions: 1 },
});
/** Combines a change of labels with another change. */
export const labelled = (labels: object | null, change: Change = {}): Change => ({
  ...change,
  metadata: { ...change.metadata, labels },
});
