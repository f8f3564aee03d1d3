import { spawnSync } from 'node:child_process';
import { appendFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import type { ClusterNetwork } from '../cluster/api-server.ts';
import { freePort } from '../process/ports.ts';
import { PeerServer, peerDirectory } from './peer-server.ts';
import { POSTGRES_VERSIONS, checkPeers } from './programs.ts';

const USER = 'postgres';

/**
 * Starts PostgreSQL with default settings on a loopback port, without authentication.
 *
 * @param network - a private network namespace to listen in instead, for clients in Pods
 */
export async function startPostgres(network?: ClusterNetwork): Promise<PeerServer> {
  checkPeers('postgres');
  const version = readdirSync(POSTGRES_VERSIONS).toSorted().at(-1) ?? '';
  const directory = await peerDirectory(USER);
  const data = join(directory, 'data');
  const program = (name: string): string => join(POSTGRES_VERSIONS, version, 'bin', name);
  const [initialize = '', ...rest] = asUser([
    program('initdb'),
    `--pgdata=${data}`,
    '--auth=trust',
    `--username=${USER}`,
  ]);
  const { status, stderr } = spawnSync(initialize, rest, { encoding: 'utf8', cwd: directory });
  if (status !== 0) throw new Error(`initdb failed: ${stderr}`);
  const { address = '127.0.0.1', prefix = [] } = network ?? {};
  if (network) appendFileSync(join(data, 'pg_hba.conf'), 'host all all all trust\n');
  const port = await freePort();
  const [command = '', ...args] = [
    ...prefix,
    ...asUser([
      program('postgres'),
      '-D',
      data,
      '-h',
      address,
      '-p',
      String(port),
      '-k',
      directory,
    ]),
  ];
  const isReady = (): boolean =>
    spawnSync(program('pg_isready'), ['-h', address, '-p', String(port)]).status === 0;
  return PeerServer.start(port, directory, command, args, isReady);
}

/**
 * Wraps a command so that it runs as the user `postgres` if this process is root. PostgreSQL refuses to run as root.
 */
function asUser(args: readonly string[]): readonly string[] {
  return process.getuid?.() === 0
    ? ['setpriv', `--reuid=${USER}`, '--clear-groups', ...args]
    : args;
}
