/** All clients share one thread. On a busy machine their TLS handshakes time out, and the retries keep it saturated. */
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { beforeAll, expect, it } from 'vitest';
import { applicationKubeconfig } from '../../../harness/cluster/application.ts';
import { sharedCluster } from '../../../harness/cluster/shared.ts';
import { findRelease, RELEASE_DIRECTORY } from '../../../harness/util/released-build.ts';
import type * as current from '../../../src/index.ts';
import { mixedCrowd, takeTurns } from './mixed-crowd.ts';

const load = createRequire(import.meta.url);

beforeAll(findRelease, 900_000);

it('a crowd of current and released clients takes turns, with growing tokens', async () => {
  const released = load(join(RELEASE_DIRECTORY, 'dist/index.js')) as typeof current;
  const cluster = await sharedCluster();
  const namespace = await cluster.createNamespace();
  const kubeconfig = await applicationKubeconfig(cluster, namespace);
  const clients = await mixedCrowd(released, 48, () => ({ kubeconfig, namespace }));
  expect(await takeTurns(clients, 'crowded')).toHaveLength(48);
});
