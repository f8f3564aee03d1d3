import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { LARGE_VERSION } from './large-version.ts';
import { ClusterAccess, type ClusterConnection } from './access.ts';
import { startCluster } from './server.ts';

/** Names a file with the connection data of the shared cluster. Child processes inherit it. */
export const sharedClusterVariable = 'LEASEHOLD_TEST_CLUSTER';

/**
 * Whether the cluster is the embedded API server, on which every user is an admin. Permissions, client certificates and
 * server metrics are only tested on the real API server.
 */
export const isEmbedded = process.env.LEASEHOLD_TEST_SERVER === 'embedded';

/**
 * The shared real cluster starts at a 19-digit resourceVersion. Small versions are covered by the shared embedded server,
 * which runs the same tests, and by the tests that start their own cluster. Other storage, such as kine, starts at 1.
 */
export const sharedInitialVersion =
  isEmbedded || process.env.LEASEHOLD_TEST_STORAGE !== undefined ? undefined : LARGE_VERSION;

/**
 * For vitest's `globalSetup`: one cluster per test run. When the variable is set already (by
 * `npm run cluster`), that cluster is used and left alone.
 */
export default async function setup(): Promise<() => Promise<void>> {
  if (process.env[sharedClusterVariable] !== undefined) {
    return async () => Promise.resolve();
  }
  const cluster = await startCluster({ initialResourceVersion: sharedInitialVersion });
  process.env[sharedClusterVariable] = join(cluster.directory, 'connection.json');
  return async () => {
    Reflect.deleteProperty(process.env, sharedClusterVariable);
    await cluster.stop();
  };
}

/** The cluster of this test run. */
export async function sharedCluster(): Promise<ClusterAccess> {
  const path = process.env[sharedClusterVariable];
  if (path === undefined) {
    throw new Error(
      `${sharedClusterVariable} is not set: add harness/cluster/shared.ts to the globalSetup of ` +
        'this vitest project',
    );
  }
  return new ClusterAccess(JSON.parse(await readFile(path, 'utf8')) as ClusterConnection);
}
