import { join } from 'node:path';
import type { PeerServer } from '../../harness/databases/peer-server.ts';
import { Worker } from '../../harness/process/worker.ts';

/** Starts a program of this directory in its own process. */
export function peerWorker(program: string, environment: Record<string, string>): Worker {
  const { PATH = '' } = process.env;
  return new Worker(join(import.meta.dirname, program), [], { PATH, ...environment });
}

/** Starts a program of this directory as a client of `server`. */
export function startClient(
  server: PeerServer,
  program: string,
  environment: Record<string, string> = {},
): Worker {
  return peerWorker(program, { PEER_PORT: String(server.port), ...environment });
}
