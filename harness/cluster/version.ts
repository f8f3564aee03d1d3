import type { ClusterAccess } from './access.ts';

/** The version of the API server, such as `1.36.3`. */
export async function serverVersion(cluster: ClusterAccess): Promise<string> {
  const { gitVersion } = await cluster.expect<{ gitVersion: string }>('GET', '/version');
  return gitVersion.replace(/^v/, '');
}

export function isBefore(version: string, other: string): boolean {
  return version.localeCompare(other, 'en', { numeric: true }) < 0;
}
