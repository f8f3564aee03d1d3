import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';

/** Where Debian has the programs that only a PostgreSQL server needs. */
export const POSTGRES_VERSIONS = '/usr/lib/postgresql';

/** What stands beside leasehold in a benchmark: the Debian packages, and whether they are installed. */
const PEERS = {
  redis: ['redis-server', () => isInPath('redis-server')],
  postgres: ['postgresql', () => existsSync(POSTGRES_VERSIONS)],
  curator: ['maven default-jdk-headless', () => isInPath('mvn') && isInPath('java')],
} as const;

export type Peer = keyof typeof PEERS;

/**
 * Call it before anything else starts.
 *
 * @throws Error that says what to install
 */
export function checkPeers(...peers: readonly Peer[]): void {
  const missing = [...new Set(peers)]
    .map((peer) => PEERS[peer])
    .filter(([, isThere]) => !isThere());
  if (missing.length === 0) return;
  const packages = missing.map(([name]) => name).join(' ');
  throw new Error(`programs are missing: apt-get install ${packages}`);
}

function isInPath(program: string): boolean {
  const directories = (process.env.PATH ?? '').split(delimiter);
  return directories.some((directory) => existsSync(join(directory, program)));
}
