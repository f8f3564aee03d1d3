import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer as createHttpServer } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import { createServer, type Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { describe, expect, it, onTestFinished } from 'vitest';
import { proxySettings } from '../../../src/kube/config/proxy.ts';
import { forwardPort } from '../../../src/kube/port-forward.ts';
import type { ClusterAccess } from '../../../src/kube/transport/sockets.ts';
import { systemClock } from '../../../src/kube/system-clock.ts';
import {
  createAuthority,
  createClientCertificate,
  createServingCertificate,
} from '../../../harness/cluster/certificates.ts';
import { PortForwarding } from '../../../harness/cluster/port-forwarding.ts';
import { httpProxy } from '../support/local-proxy.ts';
import { accessTo, listen } from '../support/local-server.ts';

const POD = { namespace: 'billing', pod: 'orders-0', port: 7118 };
const clock = systemClock();
const { signal } = new AbortController();

const authority = await createAuthority();

const CREDENTIALS = { authorization: (): string => 'Bearer a-token' };

/**
 * Starts a fake API server that supports port-forwarding to one Pod. `serve` handles each connection to the Pod's port.
 */
async function start(serve: (socket: Socket) => void) {
  const server = createHttpServer();
  const forwarding = new PortForwarding(server);
  const access = accessTo(await listen(server), CREDENTIALS);
  const port = await listen(createServer(serve));
  forwarding.ports.set('orders-0:7118', port);
  onTestFinished(() => forwarding.cut());
  return { forwarding, access };
}

async function connected(access: ClusterAccess, end = signal): Promise<Duplex> {
  const outcome = await forwardPort({ access, clock }, POD, end);
  if (outcome.kind !== 'done') throw new Error(`no connection: ${JSON.stringify(outcome)}`);
  onTestFinished(() => void outcome.body.destroy());
  return outcome.body;
}

describe('a port-forward connection', () => {
  it(
    'transfers all bytes in both directions, regardless of chunking',
    { tags: 'long' },
    async () => {
      const { access } = await start((socket) => socket.pipe(socket));
      const stream = await connected(access);
      const sent = randomBytes(100_000);
      const received: Buffer[] = [];
      stream.on('data', (bytes: Buffer) => received.push(bytes));
      for (let at = 0; at < sent.length; at += 9_999) stream.write(sent.subarray(at, at + 9_999));
      while (received.reduce((sum, { length }) => sum + length, 0) < sent.length) {
        await once(stream, 'data');
      }
      expect(Buffer.concat(received).equals(sent)).toBe(true);
    },
  );

  it('delivers all bytes before it ends, when the Pod closes the connection', async () => {
    const sent = randomBytes(50_000);
    const { access, forwarding } = await start((socket) => socket.end(sent));
    expect((await buffer(await connected(access))).equals(sent)).toBe(true);
    await expect.poll(() => forwarding.open).toBe(0);
  });

  it('can be closed by either side', async () => {
    const { access, forwarding } = await start(() => undefined);
    const over = new AbortController();
    const [first, second, third] = [
      await connected(access),
      await connected(access, over.signal),
      await connected(access),
    ];
    first.destroy();
    over.abort();
    third.resume().end();
    await Promise.all([first, second.resume(), third].map((one) => once(one, 'close')));
    await expect.poll(() => forwarding.open).toBe(0);
    const cut = (await connected(access)).resume();
    forwarding.cut();
    await once(cut, 'close');
  });

  it("fails with the kubelet's message if nothing listens on the port", async () => {
    const { access, forwarding } = await start(() => undefined);
    forwarding.ports.clear();
    await expect(buffer(await connected(access))).rejects.toThrow(
      'error forwarding port: orders-0:7118: connection refused',
    );
  });

  it("fails with the kubelet's error message even if the client keeps writing", async () => {
    const { access, forwarding } = await start(() => undefined);
    forwarding.ports.clear();
    const stream = await connected(access);
    const write = (): void => {
      if (!stream.destroyed) stream.write('x', () => setImmediate(write));
    };
    write();
    await expect(buffer(stream)).rejects.toThrow('connection refused');
  });

  it.each([403, 404])('reports a rejection by the API server with status %d', async (status) => {
    const { access, forwarding } = await start(() => undefined);
    forwarding.refuse = () => ({ status, message: 'not this one' });
    const outcome = await forwardPort({ access, clock }, POD, signal);
    expect(outcome).toMatchObject({ kind: 'refused', status, message: 'not this one' });
    expect(forwarding.requests).toEqual([
      {
        url: '/api/v1/namespaces/billing/pods/orders-0/portforward?ports=7118',
        authorization: 'Bearer a-token',
      },
    ]);
  });

  it('is retried with new credentials after a 401', async () => {
    const { access, forwarding } = await start((socket) => socket.end('x'));
    forwarding.refuse = ({ headers: { authorization } }) =>
      authorization === 'Bearer new' ? undefined : { status: 401, message: 'Unauthorized' };
    const authorization = (refused: boolean): string => (refused ? 'Bearer new' : 'Bearer old');
    expect(String(await buffer(await connected({ ...access, authorization })))).toBe('x');
  });

  it('fails on a handshake timeout, a response without an upgrade, or an aborted signal', async () => {
    const silent = await listen(createServer());
    let now = 0;
    // This clock jumps 3.95 s on every reading, so the handshake times out without a long real wait.
    const hasty = { ...clock, now: () => (now += 3_950) };
    const access = accessTo(silent, CREDENTIALS);
    expect(await forwardPort({ access, clock: hasty }, POD, signal)).toMatchObject({
      kind: 'unknown',
      error: { message: 'Opening handshake has timed out' },
    });
    const plain = await listen(createHttpServer((_, response) => void response.end('{}')));
    const other = accessTo(plain, CREDENTIALS);
    expect(await forwardPort({ access: other, clock }, POD, signal)).toMatchObject({
      kind: 'unknown',
      error: { message: 'the response is not a WebSocket upgrade' },
    });
    const over = AbortSignal.abort();
    expect(await forwardPort({ access, clock }, POD, over)).toMatchObject({ kind: 'unknown' });
  });

  it('works with a client certificate and through a proxy', async () => {
    const { certificate, key } = await createServingCertificate(authority);
    const ca = authority.certificate;
    const server = createHttpsServer({ cert: certificate, key, ca, requestCert: true });
    const forwarding = new PortForwarding(server);
    const port = await listen(server);
    forwarding.ports.set(
      'orders-0:7118',
      await listen(createServer((socket) => void socket.end('x'))),
    );
    const proxy = await httpProxy();
    const url = new URL(`http://user:word@127.0.0.1:${proxy.port}`);
    const client = await createClientCertificate(authority, 'jane', []);
    const name = `https://127.0.0.1:${port}`;
    const access = accessTo(port, {
      ...CREDENTIALS,
      server: name,
      tls: { ca, cert: client.certificate, key: client.key },
      ...proxySettings({ url, source: 'a test' }, name),
    });
    expect(String(await buffer(await connected(access)))).toBe('x');
    expect(proxy.targets).toEqual([`127.0.0.1:${port}`]);
    const stranger = { ...access, tls: {} };
    expect(await forwardPort({ access: stranger, clock }, POD, signal)).toMatchObject({
      kind: 'unknown',
    });
  });
});
