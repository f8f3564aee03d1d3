import { beforeAll, describe, it } from 'vitest';
import { ApiServer } from '../../../src/testing/index.ts';
import { startCluster, type Cluster } from '../../../harness/cluster/server.ts';
import { sharedCluster } from '../../../harness/cluster/shared.ts';
import { serverVersion } from '../../../harness/cluster/version.ts';
import { compactionCases } from './cases/compaction.ts';
import { compare, named, Server } from './compare.ts';

const version = await serverVersion(await sharedCluster());

let cluster: Cluster;
let apiServer: ApiServer;
let real: Server;
let embedded: Server;

/**
 * These tests use a dedicated cluster, because they must restart kube-apiserver after the compaction. Without a
 * restart, the watch cache would still serve the old revisions.
 */
beforeAll(async () => {
  cluster = await startCluster();
  await cluster.deleteNamespace(await cluster.createNamespace());
  const [restarted] = cluster.apiServers;
  await restarted.end();
  cluster.close();
  await cluster.etcd.compact();
  await restarted.start();
  real = Server.real(cluster);
  apiServer = await ApiServer.start();
  apiServer.compact();
  embedded = Server.embedded(apiServer);
  return async () => {
    real.close();
    embedded.close();
    await apiServer.stop();
    await cluster.stop();
  };
});

describe('after a compaction, the embedded API server responds like kube-apiserver', () => {
  it.each(named(compactionCases, version))('%s', async (_, conformance) =>
    compare(conformance, version, real, embedded),
  );
});
