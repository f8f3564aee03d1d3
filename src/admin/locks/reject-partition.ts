import { LeaseholdError } from '../../util/errors.ts';
import { ROLE_LABEL } from '../../protocol/lease.ts';
import { leaseApi, type LeaseApi } from '../../kube/lease/lease-api.ts';
import { SERVER_ROLE, serviceNames } from '../../lock-server/server/service-names.ts';
import { openCluster } from '../../cli-runtime/open-cluster.ts';
import type { ClusterFlags } from '../../cli-runtime/connection-options.ts';

const DEADLINE_MS = 3_000;
const INTERNAL_LOCK_NAME = /^(.+)\.server\.(?:members|shard-\d+)$/s;

/**
 * Throws if `lock` is an internal lock of a lock server. Lock servers use these locks to distribute their partitions,
 * so taking such a lock would stop the server.
 *
 * Sends one GET if the name matches the pattern of internal locks. A failure of that GET is ignored, because the
 * command's next request will report the same error.
 *
 * @throws LeaseholdError `FOREIGN_LEASE`
 */
export async function rejectInternalLock(api: Pick<LeaseApi, 'get'>, lock: string): Promise<void> {
  const [, server] = INTERNAL_LOCK_NAME.exec(lock) ?? [];
  if (server === undefined) return;
  const read = await api.get(serviceNames(server).service);
  if (read.kind !== 'done' || read.body.metadata.labels?.[ROLE_LABEL] !== SERVER_ROLE) return;
  throw new LeaseholdError(
    'FOREIGN_LEASE',
    `lock ${lock} is an internal lock of lock server ${server}, which uses it to distribute its partitions: do not take or change it`,
  );
}

/** Like {@link rejectInternalLock}, but opens its own connection to the API server. */
export async function rejectInternalLockIn(flags: ClusterFlags, lock: string): Promise<void> {
  const { transport, namespace } = await openCluster(flags, 'reject');
  try {
    await rejectInternalLock(leaseApi(transport, namespace, DEADLINE_MS), lock);
  } finally {
    transport.close();
  }
}
