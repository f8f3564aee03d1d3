import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ClusterConnection } from '../../../harness/cluster/access.ts';

/** The file in which vitest's main process stores the connection data of the embedded API server. */
export const embeddedConnectionPath = join(
  tmpdir(),
  `leasehold-embedded-${process.pid}`,
  'connection.json',
);

/** The connection data of an embedded API server. All clients use the admin token; there are no client certificates. */
export function connectionTo(
  server: { readonly url: string; readonly ca: string; readonly adminToken: string },
  kubeconfigPath: string,
): ClusterConnection {
  const { url, ca, adminToken } = server;
  const authority = { certificate: ca, key: '' };
  return { url, authority, adminToken, kubeconfigPath, tokenKubeconfigPath: kubeconfigPath };
}
