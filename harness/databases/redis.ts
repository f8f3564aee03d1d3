import { freePort } from '../process/ports.ts';
import { PeerServer, peerDirectory } from './peer-server.ts';
import { checkPeers } from './programs.ts';

/**
 * Starts a single Redis without persistence on a loopback port. This is the fastest setup for redlock.
 *
 * @param address - an additional local address to listen on
 */
export async function startRedis(address?: string): Promise<PeerServer> {
  checkPeers('redis');
  const directory = await peerDirectory();
  const port = await freePort();
  return PeerServer.start(port, directory, 'redis-server', [
    ...['--bind', '127.0.0.1', ...(address === undefined ? [] : [address])],
    // Disable protected mode, in which Redis would reject all clients that do not connect over loopback.
    ...['--protected-mode', 'no'],
    ...['--port', String(port), '--dir', directory],
    ...['--save', '', '--appendonly', 'no'],
  ]);
}
