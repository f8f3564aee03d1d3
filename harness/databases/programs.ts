import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';

/** The directory in which Debian installs the PostgreSQL server programs. */
export const POSTGRES_VERSIONS = '/usr/lib/postgresql';

/** The third-party systems that the benchmarks use. Each entry has the Debian packages and an installation check. */
const PEERS = {
  redis: ['redis-server', () => isInPath('redis-server')],
  postgres: ['postgresql', () => existsSync(POSTGRES_VERSIONS)],
  curator: ['maven openjdk-25-jdk-headless', () => isInPath('mvn') && isInPath('java')],
} as const;

export type Peer = keyof typeof PEERS;

/**
 * Checks that the third-party programs are installed. Call this function before starting any process.
 *
 * @throws Error that names the packages to install
 */
export function checkPeers(...peers: readonly Peer[]): void {
  const missing = [...new Set(peers)]
    .map((peer) => PEERS[peer])
    .filter(([, isInstalled]) => !isInstalled());
  if (missing.length === 0) return;
  const packages = missing.map(([name]) => name).join(' ');
  throw new Error(`programs are missing: apt-get install ${packages}`);
}

function isInPath(program: string): boolean {
  const directories = (process.env.PATH ?? '').split(delimiter);
  return directories.some((directory) => existsSync(join(directory, program)));
}
