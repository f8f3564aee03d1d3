import type { PeerCertificate } from 'node:tls';
import { builtins } from '../../util/builtins.ts';

/**
 * Checks that a certificate is valid for a host. Some releases of Node.js, such as 24.18.1, take an IPv6 address for a
 * DNS name, and so reject every IPv6 cluster. Set this on the agent: on a request, it would disable connection reuse.
 */
export function checkServerIdentity(host: string, certificate: PeerCertificate): Error | undefined {
  const error = builtins.tls.checkServerIdentity(host, certificate);
  // `checkIP` throws for an address with a zone.
  if (!error || !builtins.net.isIPv6(host) || host.includes('%')) return error;
  const match = new builtins.crypto.X509Certificate(certificate.raw).checkIP(host);
  return match === undefined ? error : undefined;
}
