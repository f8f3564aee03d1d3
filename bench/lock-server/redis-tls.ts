import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { createAuthority, createServingCertificate } from '../../harness/cluster/certificates.ts';
import { freePort } from '../../harness/process/ports.ts';
import { PeerServer, peerDirectory } from '../../harness/databases/peer-server.ts';

/** Starts a Redis with TLS and without persistence. Also returns the CA certificate for its clients. */
export async function startRedisTls(): Promise<{ server: PeerServer; authority: string }> {
  const directory = await peerDirectory();
  const authority = await createAuthority();
  const { certificate, key } = await createServingCertificate(authority);
  const files = { 'ca.crt': authority.certificate, 'tls.crt': certificate, 'tls.key': key };
  const at = (file: keyof typeof files): string => join(directory, file);
  for (const [file, text] of Object.entries(files)) await writeFile(join(directory, file), text);
  const port = await freePort();
  const server = await PeerServer.start(port, directory, 'redis-server', [
    ...['--bind', '127.0.0.1', '--port', '0', '--tls-port', String(port), '--dir', directory],
    ...['--tls-cert-file', at('tls.crt'), '--tls-key-file', at('tls.key')],
    ...['--tls-ca-cert-file', at('ca.crt'), '--tls-auth-clients', 'no'],
    ...['--save', '', '--appendonly', 'no'],
  ]);
  return { server, authority: authority.certificate };
}
