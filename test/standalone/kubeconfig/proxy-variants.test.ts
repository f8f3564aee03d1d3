import { createServer } from 'node:net';
import { expect, it } from 'vitest';
import {
  createAuthority,
  createServingCertificate,
} from '../../../harness/cluster/certificates.ts';
import {
  accessOfSnapshot,
  snapshotOf,
  type AccessSnapshot,
} from '../../../src/kube/config/access-snapshot.ts';
import { parseProxy, proxySettings } from '../../../src/kube/config/proxy.ts';
import { httpProxy } from '../support/local-proxy.ts';
import { listen, transportTo } from '../support/local-server.ts';

/** No request gets this far, because each proxy rejects the tunnel. */
const server = 'https://api.example:6443';

function requestThrough(url: string, tls = {}) {
  const settings = { server, tls, ...proxySettings(parseProxy(url, 'a test'), server) };
  return transportTo(undefined, settings).request({
    method: 'GET',
    path: '/',
    isCallerManaged: true,
  });
}

it('an HTTPS proxy with an unknown CA is used only if TLS verification is off', async () => {
  const certificate = await createServingCertificate(await createAuthority());
  const proxy = await httpProxy({ certificate, status: 403 });
  const url = `https://127.0.0.1:${proxy.port}`;
  await requestThrough(url);
  expect(proxy.targets).toEqual([]);
  await requestThrough(url, { rejectUnauthorized: false });
  expect(proxy.targets).toContain('api.example:6443');
});

it.each([
  ['socks4a', 4],
  ['socks5h', 5],
])('the scheme %s selects SOCKS version %i', async (scheme, version) => {
  let received: number | undefined;
  const proxy = createServer((socket) =>
    socket.once('data', (bytes: Buffer) => {
      received = bytes[0];
      socket.destroy();
    }),
  );
  await requestThrough(`${scheme}://127.0.0.1:${await listen(proxy)}`);
  expect(received).toBe(version);
});

it('the snapshot of an access keeps its proxy, certificates and credentials as JSON', async () => {
  const proxy = await httpProxy({ status: 403 });
  const { certificate } = await createAuthority();
  const original = {
    server: 'https://localhost:6443',
    namespace: 'default',
    source: 'a test',
    tls: { ca: Buffer.from(certificate) },
    headers: { 'impersonate-user': 'alice' },
    authorization: () => 'Bearer secret',
    ...proxySettings(parseProxy(`http://127.0.0.1:${proxy.port}`, 'a test'), server),
  };
  const sent = JSON.stringify(await snapshotOf(original, 'billing'));
  const access = await accessOfSnapshot(JSON.parse(sent) as AccessSnapshot);
  expect(access).toMatchObject({
    namespace: 'billing',
    tls: { ca: certificate },
    headers: original.headers,
  });
  expect(await access.authorization(false)).toBe('Bearer secret');
  await transportTo(undefined, access).request({ method: 'GET', path: '/', isCallerManaged: true });
  expect(proxy.targets).toContain('localhost:6443');
});
