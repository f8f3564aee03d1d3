import { randomBytes } from 'node:crypto';
import type { Cluster } from '../../../kube/cluster.ts';
import { currentVersion } from '../../../kube/informer/collection.ts';
import { readConnection } from '../../../kube/transport/keep-connected.ts';
import { LineSplitter } from '../../../kube/transport/line-splitter.ts';
import { WatchEvent } from '../../../kube/informer/watch-event.ts';
import { LEASE_API_VERSION, parseVersion } from '../../../protocol/lease.ts';
import { FENCE_SCALE } from '../../../protocol/fence.ts';
import type { Finding } from './finding.ts';

const MAX_INT64 = 2n ** 63n - 1n;
const TIMEOUT_MS = 5_000;

/**
 * Checks whether the fencing tokens of this cluster fit into an int64. Sends one list request. If listing is forbidden,
 * opens a watch instead.
 */
export async function checkTokens(cluster: Cluster): Promise<Finding> {
  const path = `/apis/${LEASE_API_VERSION}/namespaces/${cluster.namespace}/leases`;
  const { signal } = new AbortController();
  const listed = await currentVersion(cluster.transport, { path }, signal);
  return judgeTokens(listed ? parseVersion(listed) : await versionFromWatch(cluster, path, signal));
}

/**
 * Reports whether the tokens derived from this resourceVersion fit into an int64.
 *
 * @param version - the current resourceVersion; 0 if it cannot be read
 */
export function judgeTokens(version: bigint): Finding {
  const check = 'tokens';
  if (version === 0n) {
    const message = 'fencing tokens: their size is unknown, because Leases cannot be listed';
    return { check, level: 'info', message, data: { resourceVersion: null, fitsInt64: null } };
  }
  const highestToken = (version + 1n) * FENCE_SCALE - 1n;
  const fitsInt64 = highestToken <= MAX_INT64;
  const data = { resourceVersion: String(version), fitsInt64 };
  const size = `fencing tokens have ${String(highestToken).length} digits on this cluster`;
  if (fitsInt64) return { check, level: 'good', message: `${size}, and fit into 64 bits`, data };
  return {
    check,
    level: 'warning',
    message: `${size}, and exceed 64 bits: a bigint column or an int64 rejects or truncates them`,
    remedy:
      'store tokens as numeric(30) in SQL, and as arbitrary-precision integers in programs. If you set up a database with the SQL from the command "leasehold fence", generate and apply that SQL again: it widens the token column',
    data,
  };
}

/**
 * Reads the current resourceVersion from a watch, because an application's Role permits `watch` but not `list`. The
 * request watches a nonexistent Lease with `sendInitialEvents`. The first event is then a bookmark with the current
 * resourceVersion. Returns 0 if the API server does not support `sendInitialEvents`.
 */
async function versionFromWatch(
  { transport, clock }: Cluster,
  path: string,
  signal: AbortSignal,
): Promise<bigint> {
  const query = {
    watch: 'true',
    fieldSelector: `metadata.name=leasehold-doctor-${randomBytes(6).toString('hex')}`,
    sendInitialEvents: 'true',
    resourceVersionMatch: 'NotOlderThan',
    allowWatchBookmarks: 'true',
  };
  const opened = await transport.openWatch(path, query, TIMEOUT_MS, signal);
  if (opened.kind !== 'done') return 0n;
  const splitter = new LineSplitter();
  const reader = {
    idleTimeout: () => TIMEOUT_MS,
    read(bytes: Buffer): bigint | undefined {
      const [line] = splitter.push(bytes);
      return line && WatchEvent.of(line).version();
    },
    broken: () => 0n,
    silent: () => 0n,
    ended: () => 0n,
  };
  return readConnection(opened.body, clock, reader, signal).ended;
}
