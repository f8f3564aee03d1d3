import { webcrypto } from 'node:crypto';
import { createServer, type ServerOptions } from 'node:https';
import { expect, it } from 'vitest';
// This import comes first, because it loads the Reflect metadata API for @peculiar/x509.
import {
  createAuthority,
  createServingCertificate,
} from '../../../harness/cluster/certificates.ts';
import { X509Certificate, X509CertificateGenerator } from '@peculiar/x509';
import { kubeconfigOf } from '../../../harness/cluster/kubeconfig.ts';
import { probeServer } from '../../../src/admin/commands/doctor/check-server.ts';
import { connect } from '../../../src/index.ts';
import { openCluster } from '../../../src/kube/cluster.ts';
import { failure } from '../support/diagnostics.ts';
import { filesForTest, listen } from '../support/local-server.ts';

const authority = await createAuthority();
const { certificate: cert, key } = await createServingCertificate(authority);

/** The serving certificate, signed again by a new authority with an RSA key of this length. */
async function reissued(modulusLength: number, notAfter: Date) {
  const publicExponent = new Uint8Array([1, 0, 1]);
  const algorithm = { name: 'RSASSA-PKCS1-v1_5', hash: 'SHA-256', modulusLength, publicExponent };
  const keys = await webcrypto.subtle.generateKey(algorithm, false, ['sign', 'verify']);
  const { publicKey, extensions } = new X509Certificate(cert);
  const common = { notBefore: new Date(0), notAfter, signingAlgorithm: algorithm };
  const ca = await X509CertificateGenerator.createSelfSigned({
    ...common,
    name: 'CN=other',
    keys,
    extensions: new X509Certificate(authority.certificate).extensions.slice(0, 1),
  });
  const serving = await X509CertificateGenerator.create({
    ...common,
    subject: 'CN=localhost',
    issuer: ca.subject,
    publicKey,
    signingKey: keys.privateKey,
    extensions,
  });
  return { ca: ca.toString('pem'), server: { cert: serving.toString('pem') } };
}

interface Setup {
  readonly ca?: string;
  readonly server?: ServerOptions;
  readonly name?: string;
}

const ca = authority.certificate;
const UNTRUSTED = [
  'certificate of the API server is not trusted',
  'certificate-authority',
] as const;

it.each<[string, () => Setup | Promise<Setup>, string, string]>([
  [
    'an outdated authority',
    async () => ({ ca: (await createAuthority()).certificate }),
    ...UNTRUSTED,
  ],
  ['a missing authority', () => ({}), ...UNTRUSTED],
  ['a weak authority', () => reissued(1024, new Date('2200-01-01')), 'is too weak', '2048 bits'],
  [
    'an expired authority',
    () => reissued(2048, new Date('2020-01-01')),
    'is not valid at this time',
    'clock',
  ],
  [
    'a certificate for another name',
    () => ({ ca, name: 'other' }),
    'is for another name',
    'tls-server-name',
  ],
  [
    'a missing client certificate',
    () => ({ ca, server: { ca, requestCert: true } }),
    'does not accept the client certificate',
    'client-certificate',
  ],
])('connect() and doctor name the certificate after %s', async (_, setUp, cause, remedy) => {
  const setup = await setUp();
  const port = await listen(createServer({ cert, key, ...setup.server }));
  const cluster = {
    server: `https://127.0.0.1:${port}`,
    'certificate-authority-data': setup.ca && btoa(setup.ca),
    'tls-server-name': setup.name,
  };
  const kubeconfig = filesForTest().write('config', kubeconfigOf(cluster, { token: 't' }));
  // A retry would outlast the test.
  await expect(connect({ kubeconfig, connectTimeout: '1h' })).rejects.toEqual(
    failure('API_UNREACHABLE', new RegExp(`${cause} .*; .*${remedy}`, 's')),
  );
  const opened = await openCluster({ kubeconfig });
  const finding = await probeServer(opened).finally(() => opened.transport.close());
  expect(finding).toMatchObject({
    message: expect.stringContaining(cause) as string,
    remedy: expect.stringContaining(remedy) as string,
  });
});
