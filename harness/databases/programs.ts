import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';

/** The directory in which Debian installs the PostgreSQL server programs. */
export const POSTGRES_VERSIONS = '/usr/lib/postgresql';

/** The systems that benchmarks compare with leasehold: their Debian packages, and a check that they are installed. */
const PEERS = {
  redis: ['redis-server', () => isInPath('redis-server')],
  postgres: ['postgresql', () => existsSync(POSTGRES_VERSIONS)],
  curator: ['maven default-jdk-headless', () => isInPath('mvn') && isInPath('java')],
} as const;

export type Peer = keyof typeof PEERS;

/**
 * Checks that the programs are installed. Call it before starting anything.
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
