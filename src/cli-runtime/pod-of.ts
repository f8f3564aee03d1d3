import type { Cluster } from '../kube/cluster.ts';
import { leaseApi } from '../kube/lease/lease-api.ts';

const DEADLINE_MS = 3_000;

/**
 * Returns the name of a Pod that owns one of these sessions. Reads only the `ownerReferences` of the session Leases, so
 * it needs no permission on Pods.
 */
export async function podOf(
  { transport, namespace }: Pick<Cluster, 'transport' | 'namespace'>,
  sessions: readonly string[],
): Promise<string | undefined> {
  const api = leaseApi(transport, namespace, DEADLINE_MS);
  for (const session of sessions) {
    const read = await api.get(session);
    const owners = read.kind === 'done' ? (read.body.metadata.ownerReferences ?? []) : [];
    const pod = owners.find(({ kind }) => kind === 'Pod')?.name;
    if (pod !== undefined) return pod;
  }
  return undefined;
}
