import type { ClusterAccess } from '../transport/sockets.ts';

/** An access with its current credentials, as JSON. Another process can use it without any file or plugin. */
export interface AccessSnapshot extends Pick<
  ClusterAccess,
  'server' | 'namespace' | 'source' | 'tls' | 'headers' | 'proxyUrl'
> {
  readonly authorization: string | undefined;
}

/** @throws Error if the credentials cannot be obtained */
export async function snapshotOf(
  access: ClusterAccess,
  namespace: string,
): Promise<AccessSnapshot> {
  // A plugin may also replace the client certificate in `tls`.
  const authorization = await access.authorization(false);
  const { server, source, headers = {}, proxyUrl } = access;
  const settings = Object.entries(access.tls).map(([name, value]: [string, unknown]) => [
    name,
    Buffer.isBuffer(value) ? value.toString() : value,
  ]);
  const tls = Object.fromEntries(settings) as ClusterAccess['tls'];
  return { server, namespace, source, tls, headers, proxyUrl, authorization };
}

export async function accessOfSnapshot(snapshot: AccessSnapshot): Promise<ClusterAccess> {
  const { server, source, proxyUrl, authorization } = snapshot;
  const access = { ...snapshot, authorization: () => authorization };
  if (proxyUrl === undefined) return access;
  const { parseProxy, proxySettings } = await import('./proxy.ts');
  return { ...access, ...proxySettings(parseProxy(proxyUrl, source), server) };
}
