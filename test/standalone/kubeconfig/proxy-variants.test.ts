import { createServer } from 'node:net';
import { expect, it } from 'vitest';
import {
  createAuthority,
  createServingCertificate,
} from '../../../harness/cluster/certificates.ts';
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
  const url = `https://127.0.0.1:${String(proxy.port)}`;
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
  await requestThrough(`${scheme}://127.0.0.1:${String(await listen(proxy))}`);
  expect(received).toBe(version);
});
