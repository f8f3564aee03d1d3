import { invalid, LeaseholdError } from '../../util/errors.ts';
import { LEASE_API_VERSION, type Lease } from '../../protocol/lease.ts';
import { collect, type ListResult } from '../informer/collection.ts';
import { asLease } from './lease-shape.ts';
import type { Failure, Outcome } from '../outcome.ts';
import { errorOf } from '../status-error.ts';
import type { Requests } from '../transport/requests.ts';

export interface ListScope {
  /** All namespaces if undefined. */
  readonly namespace: string | undefined;
  /** A label selector; all Leases if undefined. */
  readonly selector?: string | undefined;
  readonly fieldSelector?: string | undefined;
}

/** The result of a list: a consistent snapshot of the Leases, or of values derived from them. */
export interface LeaseList<Item = Lease> extends Omit<ListResult<Item>, 'items'> {
  readonly leases: readonly Item[];
}

export function collectionPath(namespace: string | undefined): string {
  const within = namespace === undefined ? '' : `/namespaces/${namespace}`;
  return `/apis/${LEASE_API_VERSION}${within}/leases`;
}

/** Returns all Leases of a namespace. Sends one GET for each page of up to 500 Leases. */
export async function listAllLeases(requests: Requests, namespace: string): Promise<LeaseList> {
  const scope = { namespace };
  const outcome = await collectLeases(requests, scope, (lease) => lease);
  if (outcome.kind === 'done') return outcome.body;
  throw listError(outcome, scope, ['list']);
}

export async function collectLeases<Item>(
  requests: Requests,
  { namespace, selector, fieldSelector }: ListScope,
  keep: (lease: Lease) => Item | undefined,
  signal?: AbortSignal,
): Promise<Outcome<LeaseList<Item>>> {
  const collection = { path: collectionPath(namespace), selector, fieldSelector };
  const outcome = await collect(requests, collection, (item) => keep(asLease(item)), signal);
  if (outcome.kind !== 'done') return outcome;
  const { items, ...body } = outcome.body;
  return { ...outcome, body: { ...body, leases: items } };
}

export function listError(
  outcome: Failure,
  { namespace, selector }: ListScope,
  verbs: readonly ('list' | 'watch')[],
): LeaseholdError {
  const where = namespace === undefined ? 'all namespaces' : `namespace ${namespace}`;
  const action = `${verbs.join(' and ')} Leases in ${where}`;
  if (outcome.kind !== 'refused') return errorOf(outcome, action);
  if (outcome.status === 403) {
    const kind = namespace === undefined ? 'ClusterRole' : 'Role';
    const rule = `{ apiGroups: ["coordination.k8s.io"], resources: ["leases"], verbs: [${verbs.map((verb) => `"${verb}"`).join(', ')}] }`;
    return new LeaseholdError(
      'FORBIDDEN',
      `cannot ${action}: not permitted (${outcome.message}); add to a ${kind}: ${rule}`,
    );
  }
  if (outcome.status === 400 && selector !== undefined) {
    return invalid(
      `the API server does not understand the selector ${JSON.stringify(selector)} (${outcome.message})`,
    );
  }
  return errorOf(outcome, action);
}
