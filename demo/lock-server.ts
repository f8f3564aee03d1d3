import { connect, isLeaseholdError } from '../src/index.ts';
import { serve } from '../src/lock-server/server/serve.ts';
import { tlsNetwork } from '../src/lock-server/server/tls-network.ts';
import { CONNECT_TIMEOUT, initChild } from './child.ts';

/** One of the demo's two lock servers. Works like `leasehold server orders`, but listens on loopback only. */

const { settings, finishing } = initChild();
const { kubeconfig, ttlSeconds } = settings;
const leasehold = await connect({
  kubeconfig,
  ttl: ttlSeconds * 1_000,
  connectTimeout: CONNECT_TIMEOUT,
});
const network = tlsNetwork({ port: 0, host: '127.0.0.1' });
// In a cluster, the kubelet restarts a server whose start has timed out.
while (!finishing.aborted) {
  try {
    await serve(leasehold, 'orders', { signal: finishing, network });
    break;
  } catch (error) {
    if (!isLeaseholdError(error, 'API_UNREACHABLE')) throw error;
  }
}
await leasehold.close();
process.exit();
