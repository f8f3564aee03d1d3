import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ClusterConnection } from '../../../harness/cluster/access.ts';

/** Where the connection data of the embedded API server are, from vitest's main process on. */
export const embeddedConnectionPath = join(
  tmpdir(),
  `leasehold-embedded-${String(process.pid)}`,
  'connection.json',
);

/** The connection data of an embedded API server. Everybody is the admin there, without a client certificate. */
export function connectionTo(
  server: { readonly url: string; readonly ca: string; readonly adminToken: string },
  kubeconfigPath: string,
): ClusterConnection {
  const { url, ca, adminToken } = server;
  const authority = { certificate: ca, key: '' };
  return { url, authority, adminToken, kubeconfigPath, tokenKubeconfigPath: kubeconfigPath };
}
