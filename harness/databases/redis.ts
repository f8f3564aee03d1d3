import type { ClusterNetwork } from '../cluster/api-server.ts';
import { freePort } from '../process/ports.ts';
import { PeerServer, peerDirectory } from './peer-server.ts';
import { checkPeers } from './programs.ts';

/**
 * Starts a single Redis without persistence on a loopback port. This is the fastest setup for redlock.
 *
 * @param network - a private network namespace to listen in instead, for clients in Pods
 */
export async function startRedis(network?: ClusterNetwork): Promise<PeerServer> {
  checkPeers('redis');
  const directory = await peerDirectory();
  const port = await freePort();
  const [command, ...args] = [...(network?.prefix ?? []), 'redis-server'];
  return PeerServer.start(port, directory, command, [
    ...args,
    ...['--bind', network?.address ?? '127.0.0.1'],
    // Disable protected mode, in which Redis would reject all clients that do not connect over loopback.
    ...['--protected-mode', 'no'],
    ...['--port', String(port), '--dir', directory],
    ...['--save', '', '--appendonly', 'no'],
  ]);
}
