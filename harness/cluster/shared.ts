import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { LARGE_VERSION } from './large-version.ts';
import { ClusterAccess, type ClusterConnection } from './access.ts';
import { type ClusterOptions, startCluster } from './server.ts';

/** The environment variable with the path of the shared cluster's connection file. Child processes inherit it. */
export const sharedClusterVariable = 'LEASEHOLD_TEST_CLUSTER';

/**
 * Whether the cluster is the embedded API server, on which every user is an admin. Permissions, client certificates and
 * server metrics are only tested on the real API server.
 */
export const isEmbedded = process.env.LEASEHOLD_TEST_SERVER === 'embedded';

/** Whether the shared server has ValidatingAdmissionPolicies. `npm run versions` also tests a server without them. */
export const hasAdmissionPolicies = !isEmbedded && process.env.LEASEHOLD_TEST_POLICIES !== 'false';

/**
 * The first resourceVersion of the shared cluster. On etcd the value has 19 digits, to test large versions. Small
 * versions are tested elsewhere: on the embedded API server, on other storage such as kine, and on dedicated clusters.
 */
export const sharedInitialVersion =
  isEmbedded || process.env.LEASEHOLD_TEST_STORAGE !== undefined ? undefined : LARGE_VERSION;

/**
 * Starts one cluster for the whole test run. LEASEHOLD_TEST_CLUSTER may already name a
 * cluster, as with `npm run cluster`. The tests then use that cluster and leave it running.
 */
export async function startSharedCluster(
  options: ClusterOptions = {},
): Promise<() => Promise<void>> {
  if (process.env[sharedClusterVariable] !== undefined) {
    return async () => Promise.resolve();
  }
  const cluster = await startCluster({ ...options, initialResourceVersion: sharedInitialVersion });
  process.env[sharedClusterVariable] = join(cluster.directory, 'connection.json');
  return async () => {
    Reflect.deleteProperty(process.env, sharedClusterVariable);
    await cluster.stop();
  };
}

/** The `globalSetup` of vitest. */
export default function setup(): Promise<() => Promise<void>> {
  return startSharedCluster();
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
