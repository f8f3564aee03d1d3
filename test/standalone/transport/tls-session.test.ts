import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { type EventEmitter, once } from 'node:events';
import { createServer } from 'node:https';
import { TLSSocket } from 'node:tls';
import { expect, onTestFinished, test } from 'vitest';
import {
  createAuthority,
  createServingCertificate,
} from '../../../harness/cluster/certificates.ts';
import type { Lane } from '../../../src/kube/transport/sockets.ts';
import { listen, transportTo } from '../support/local-server.ts';

const authority = await createAuthority();
const { certificate: cert, key } = await createServingCertificate(authority, ['127.0.0.1']);

async function connected() {
  const server = createServer({ cert, key }, ({ url = '', socket }, response) => {
    const isResumed = socket instanceof TLSSocket && socket.isSessionReused();
    if (!url.startsWith('/hang')) response.end(JSON.stringify({ isResumed }));
  });
  const port = await listen(server);
  const settings = { tls: { ca: authority.certificate } };
  const transport = transportTo(port, {
    server: `https://127.0.0.1:${port}`,
    get tls() {
      return settings.tls;
    },
  });
  const reconnect = (lane: Lane = 'requests') =>
    transport.request({ method: 'GET', path: '/', lane, needsNewConnection: true });
  expect(await reconnect()).toMatchObject({ body: { isResumed: false } });
  return { server, transport, settings, reconnect };
}

test('a cancelled request keeps the TLS session, and tracing sees its reason', async () => {
  const { server, transport, reconnect } = await connected();
  const traced = Promise.withResolvers<unknown>();
  subscribe('http.client.request.error', traced.resolve);
  onTestFinished(() => void unsubscribe('http.client.request.error', traced.resolve));
  const caller = new AbortController();
  void transport.request({ method: 'GET', path: '/hang', signal: caller.signal });
  const [, response] = (await once(server, 'request')) as [unknown, EventEmitter];
  caller.abort();
  await once(response, 'close');
  expect(await traced.promise).toHaveProperty('error.message', 'aborted');
  expect(await reconnect()).toMatchObject({ body: { isResumed: true } });
});

test('all pools share the TLS session', async () => {
  const { reconnect } = await connected();
  expect(await reconnect('heartbeats')).toMatchObject({ body: { isResumed: true } });
});

test('new TLS settings start a new session', async () => {
  const { settings, reconnect } = await connected();
  settings.tls = { ...settings.tls };
  expect(await reconnect()).toMatchObject({ body: { isResumed: false } });
});

test('a failed handshake discards the TLS session', async () => {
  const { server, reconnect } = await connected();
  server.once('connection', (socket) => socket.destroy());
  expect(await reconnect()).toMatchObject({ kind: 'unknown', sent: false });
  expect(await reconnect()).toMatchObject({ body: { isResumed: false } });
});
