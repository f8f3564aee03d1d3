import timers from 'node:timers';
import { connectTo } from '../client/connect.ts';
import type { Leasehold } from '../client/leasehold.ts';
import type { ConnectOptions } from '../client/options.ts';
import type { Cluster } from '../kube/cluster.ts';
import { commonMetadata, type CommonMetadata } from '../kube/common-metadata.ts';
import { systemClock } from '../kube/system-clock.ts';
import type { ClusterAccess } from '../kube/transport/sockets.ts';
import { Transport } from '../kube/transport/transport.ts';
import type { ApiServer } from './api-server/api-server.ts';
import { ownerOf } from '../client/signatures.ts';
import { checkArguments } from '../util/arguments.ts';
import { CONNECT_TO_SERVER } from './signatures.ts';

/** Test runners also replace the exports of `node:timers`, so keep the function from before. */
const realSetTimeout = timers.setTimeout;
const FAKE_TIMERS_AFTER_MS = 100;

/**
 * Connects to an embedded API server as the admin user, over HTTPS and in real time. If your code calls `connect`
 * itself, write {@link ApiServer.kubeconfig} to a file and set `KUBECONFIG`. `exitOnStuckWork` is off by default,
 * because the exit would end the test runner.
 *
 * @throws LeaseholdError in the same cases as `connect`
 */
export async function connectToServer(
  server: ApiServer,
  options: Omit<ConnectOptions, 'kubeconfig' | 'context' | 'inCluster'> = {},
): Promise<Leasehold> {
  // eslint-disable-next-line prefer-rest-params -- a rest parameter would change the public signature
  checkArguments('connectToServer()', CONNECT_TO_SERVER, arguments, ownerOf);
  const metadata = commonMetadata(options, process.env);
  const open = (): Promise<Cluster> => {
    const cluster = clusterOf(server, options.namespace, metadata);
    const clock = { ...cluster.clock, untilStopped: ifTimersAreFake };
    return Promise.resolve({ ...cluster, clock });
  };
  return connectTo(open, options, { keepsWarnings: true });
}

/** Resolves only if the test has replaced the timers and does not advance them. `close()` then skips its own waits. */
function ifTimersAreFake(): Promise<void> {
  return new Promise((resolve) => {
    let hasFired = false;
    setTimeout(() => (hasFired = true), 0);
    realSetTimeout(() => {
      if (!hasFired) resolve();
    }, FAKE_TIMERS_AFTER_MS).unref();
  });
}

/** Returns a connection to an embedded API server, authenticated as the admin user. */
export function clusterOf(
  server: ApiServer,
  namespace = 'default',
  metadata?: CommonMetadata,
): Cluster {
  const clock = systemClock();
  const access: ClusterAccess = {
    server: server.url,
    namespace,
    source: 'the embedded API server',
    tls: { ca: server.ca },
    authorization: () => `Bearer ${server.adminToken}`,
  };
  return { access, transport: new Transport(access, clock, undefined, metadata), namespace, clock };
}
