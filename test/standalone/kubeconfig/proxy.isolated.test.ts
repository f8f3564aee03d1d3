import { createServer as createHttpServer } from 'node:http';
import { Socket } from 'node:net';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { kubeconfigAccess } from '../../../src/kube/config/kubeconfig.ts';
import { systemClock } from '../../../src/kube/system-clock.ts';
import { connect, type LeaseholdEvent } from '../../../src/index.ts';
import { Transport } from '../../../src/kube/transport/transport.ts';
import { ApiServer } from '../../../src/testing/index.ts';
import {
  createAuthority,
  createIntermediateAuthority,
  createServingCertificate,
} from '../../../harness/cluster/certificates.ts';
import { kubeconfigOf } from '../../../harness/cluster/kubeconfig.ts';
import { httpProxy, socksProxy, type LocalProxy } from '../support/local-proxy.ts';
import { filesForTest, listen } from '../support/local-server.ts';
import { openWatch, startServer, type NamedServer } from '../support/named-server.ts';

const authority = await createAuthority();

beforeEach(() => {
  for (const name of ['HTTPS_PROXY', 'HTTP_PROXY', 'NO_PROXY']) {
    vi.stubEnv(name, '');
    vi.stubEnv(name.toLowerCase(), '');
  }
});

afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
});

/** Writes a kubeconfig with the given `cluster` and `user` fields, and returns its path. */
function kubeconfigAt(
  cluster: Record<string, unknown>,
  user: Record<string, unknown> = {},
): string {
  return filesForTest().write('config', kubeconfigOf(cluster, user));
}

const encoded = (pem: string): string => Buffer.from(pem).toString('base64');

const serverNamed = (name: string): Promise<NamedServer> => startServer(authority, name);

async function transportOf(cluster: Record<string, unknown>): Promise<Transport> {
  const kubeconfig = kubeconfigAt({
    'certificate-authority-data': encoded(authority.certificate),
    ...cluster,
  });
  const access = await kubeconfigAccess({ kubeconfig, context: undefined }, systemClock());
  const transport = new Transport(access, systemClock());
  onTestFinished(() => transport.close());
  return transport;
}

/** Creates a transport that connects to `host` through the proxy. The test proxy routes every hostname to localhost. */
function through(
  proxy: { readonly port: number },
  { port }: { readonly port: number },
  { scheme = 'http', host = 'api.example', login = '' } = {},
): Promise<Transport> {
  return transportOf({
    server: `https://${host}:${port}`,
    'proxy-url': `${scheme}://${login}127.0.0.1:${proxy.port}`,
  });
}

/** Starts the server `api.example`, and creates a transport that reaches the server through this proxy. */
async function tunnel(starting: Promise<LocalProxy>, how?: Parameters<typeof through>[2]) {
  const [server, proxy] = [await serverNamed('api.example'), await starting];
  return { server, proxy, transport: await through(proxy, server, how) };
}

const version = { method: 'GET', path: '/version' } as const;
const write = { method: 'PUT', path: '/leases/x', body: {} } as const;

describe.each([
  ['http', () => httpProxy()],
  ['https', async () => httpProxy({ certificate: await createServingCertificate(authority) })],
  ['socks5', () => socksProxy()],
])('through a proxy of type %s', (scheme, start) => {
  it('a lock is handed over, and the proxy resolves the hostname of the server', async () => {
    const watched: string[] = [];
    await using server = await ApiServer.start({
      onServed: ({ url }) => {
        if (url.includes('watch=true')) watched.push(url);
      },
    });
    const proxy = await start();
    const kubeconfig = kubeconfigAt(
      {
        server: `https://api.example:${server.port}`,
        'proxy-url': `${scheme}://127.0.0.1:${proxy.port}`,
        'tls-server-name': 'localhost',
        'certificate-authority-data': encoded(server.ca + authority.certificate),
      },
      { token: server.adminToken },
    );
    const isWaiting = Promise.withResolvers<undefined>();
    const onEvent = ({ type }: LeaseholdEvent): void => {
      if (type === 'waiting') isWaiting.resolve(undefined);
    };
    const [one, other] = [await connect({ kubeconfig }), await connect({ kubeconfig, onEvent })];
    const held = await one.lock('x').acquire();
    const waiting = other.lock('x').acquire();
    await isWaiting.promise;
    await held.release();
    await (await waiting).release();
    await Promise.all([one.close(), other.close()]);
    expect(new Set(proxy.targets)).toEqual(new Set([`api.example:${server.port}`]));
    await expect.poll(() => watched.length).toBeGreaterThan(0);
  });

  it.each(['api.example', '10.1.2.3'])(
    'the server certificate must be valid for %s',
    { tags: 'long' },
    async (host) => {
      const [right, wrong] = [await serverNamed(host), await serverNamed('localhost')];
      const proxy = await start();
      const send = async (server: NamedServer): Promise<unknown> =>
        (await through(proxy, server, { scheme, host })).request(write);
      expect(await send(right)).toMatchObject({ kind: 'done' });
      expect(await send(wrong)).toMatchObject({ kind: 'unknown', sent: false });
      expect(wrong.paths).toEqual([]);
    },
  );

  it('an idle watch survives socket timeouts', async () => {
    const limits = vi.spyOn(Socket.prototype, 'setTimeout');
    const { server, transport } = await tunnel(start(), { scheme });
    const watch = await openWatch(transport);
    const read = new Promise<string>((resolve, reject) => {
      watch.read((bytes) => {
        if (bytes.includes('event')) resolve(bytes.toString());
      }, reject);
    });
    // Simulate a long idle period: emit `timeout` on every socket that has an idle timeout set.
    for (const socket of limits.mock.contexts as Socket[])
      if (socket.timeout) socket.emit('timeout');
    server.watches[0]?.write('event');
    expect(await read).toContain('event');
  });

  it('a watch fails when its tunnel is closed, and later requests succeed', async () => {
    const { proxy, transport } = await tunnel(start(), { scheme });
    const watch = await openWatch(transport);
    expect(await transport.request(version)).toMatchObject({ kind: 'done' });
    const end = new Promise((resolve) => {
      watch.read(() => undefined, resolve);
    });
    proxy.cut();
    expect(await end).toBeInstanceOf(Error);
    expect(await transport.request(version)).toMatchObject({ kind: 'done' });
    await openWatch(transport);
  });

  it('the credentials in the proxy URL are sent to the proxy', async () => {
    const { proxy, transport } = await tunnel(start(), { scheme, login: 'jane:p%40ss%@' });
    expect(await transport.request(version)).toMatchObject({ kind: 'done' });
    const basic = `Basic ${Buffer.from('jane:p@ss%').toString('base64')}`;
    expect(proxy.credentials).toEqual([scheme === 'socks5' ? 'jane:p@ss%' : basic]);
  });

  it('many watches share connections', { tags: 'long' }, async () => {
    const { proxy, transport } = await tunnel(start(), { scheme });
    await Promise.all(Array.from({ length: 30 }, () => openWatch(transport)));
    expect(proxy.targets).toHaveLength(16 + 1);
  });
});

describe('an API server with an IPv6 address', () => {
  it('serves the watches beyond the first 16 over one HTTP/2 connection', async () => {
    const proxy = await httpProxy();
    const transport = await through(proxy, await serverNamed('::1'), { host: '[::1]' });
    await Promise.all(Array.from({ length: 30 }, () => openWatch(transport)));
    expect(proxy.targets).toHaveLength(16 + 1);
  });

  it('gets no request if its certificate names another address', async () => {
    const server = await serverNamed('fd00::2');
    const transport = await through(await httpProxy(), server, { host: '[::1]' });
    expect(await transport.request(version)).toMatchObject({ kind: 'unknown', sent: false });
    expect(server.paths).toEqual([]);
  });
});

describe('a proxy', () => {
  it('receives an IPv6 target in brackets', async () => {
    const server = await serverNamed('fd00::1');
    const proxy = await httpProxy();
    const transport = await through(proxy, server, { host: '[fd00::1]' });
    expect(await transport.request(version)).toMatchObject({ kind: 'done' });
    expect(proxy.targets).toEqual([`[fd00::1]:${server.port}`]);
  });

  it('that refuses CONNECT causes a "not sent" error, which shows the proxy URL without the password', async () => {
    const proxy = await httpProxy({ status: 407 });
    const transport = await through(proxy, { port: 443 }, { login: 'jane:secret@' });
    const outcome = await transport.request(write);
    expect(outcome).toMatchObject({ kind: 'unknown', sent: false });
    const { message } = (outcome as { error: Error }).error;
    expect(message).toContain(`http://127.0.0.1:${proxy.port} of the kubeconfig`);
    expect(message).toContain('407');
    expect(message).not.toContain('secret');
  });

  it('that hangs is named in the timeout error, and the transport closes the pending connection on close()', async () => {
    const proxy = await httpProxy({ status: 'none' });
    const limits = vi.spyOn(Socket.prototype, 'setTimeout');
    const transport = await through(proxy, { port: 443 });
    const first = transport.request(write);
    await expect.poll(() => proxy.targets).toHaveLength(1);
    for (const socket of limits.mock.contexts as Socket[])
      if (socket.timeout) socket.emit('timeout');
    const outcome = await first;
    expect(outcome).toMatchObject({ kind: 'unknown', sent: false });
    expect((outcome as { error: Error }).error.message).toMatch(/^proxy http:.* no response/);
    const second = transport.request(write);
    await expect.poll(() => proxy.targets).toHaveLength(2);
    transport.close();
    const error = expect.objectContaining({
      message: expect.stringContaining('connection was closed') as string,
    }) as Error;
    expect(await second).toMatchObject({ kind: 'unknown', sent: false, error });
  });

  it('with an untrusted certificate receives no request', async () => {
    const certificate = await createServingCertificate(await createAuthority());
    const proxy = await httpProxy({ certificate });
    const transport = await through(proxy, { port: 443 }, { scheme: 'https' });
    expect(await transport.request(write)).toMatchObject({ kind: 'unknown', sent: false });
    expect(proxy.targets).toEqual([]);
  });

  it('with a broken tunnel causes reads to be retried, and writes to have an unknown outcome', async () => {
    const { server, transport } = await tunnel(httpProxy());
    expect(await transport.request(version)).toMatchObject({ kind: 'done' });
    server.breakNext();
    expect(await transport.request(version)).toMatchObject({ kind: 'done' });
    server.breakNext();
    expect(await transport.request(write)).toMatchObject({ kind: 'unknown', sent: true });
  });

  it('from the environment is used only if the kubeconfig has no proxy-url', async () => {
    const server = await serverNamed('api.example');
    const one = await httpProxy();
    const other = await httpProxy();
    vi.stubEnv('HTTPS_PROXY', `http://127.0.0.1:${one.port}`);
    const cluster = { server: `https://api.example:${server.port}` };
    expect(await (await transportOf(cluster)).request(version)).toMatchObject({ kind: 'done' });
    expect(one.targets).toHaveLength(1);
    const proxyUrl = `http://127.0.0.1:${other.port}`;
    const named = await transportOf({ ...cluster, 'proxy-url': proxyUrl });
    expect(await named.request(version)).toMatchObject({ kind: 'done' });
    expect([one.targets, other.targets]).toEqual([[expect.anything()], [expect.anything()]]);
  });

  it('with an invalid URL fails with CONFIGURATION', async () => {
    const opening = transportOf({ server: 'https://api.example', 'proxy-url': 'proxy:3128' });
    await expect(opening).rejects.toMatchObject({ code: 'CONFIGURATION' });
  });
});

it('an http proxy forwards requests to a server without TLS', async () => {
  const seen: unknown[] = [];
  const proxy = createHttpServer(({ url, headers }, answer) => {
    seen.push([url?.replace(/\?.*/, ''), headers.host, headers['proxy-authorization']]);
    answer.end('{}');
  });
  const port = await listen(proxy);
  vi.stubEnv('HTTP_PROXY', `http://jane:secret@127.0.0.1:${port}`);
  const transport = await transportOf({ server: 'http://api.example:8001/below' });
  const { signal } = new AbortController();
  expect(await transport.request(write)).toMatchObject({ kind: 'done' });
  expect(await transport.openWatch('/leases', {}, 10_000, signal)).toMatchObject({ kind: 'done' });
  const basic = `Basic ${Buffer.from('jane:secret').toString('base64')}`;
  expect(seen).toEqual([
    ['http://api.example:8001/below/leases/x', 'api.example:8001', basic],
    ['http://api.example:8001/below/leases', 'api.example:8001', basic],
  ]);
});

it('the trailing dot of a hostname is omitted from the TLS server name', async () => {
  const { server, proxy, transport } = await tunnel(socksProxy(), {
    scheme: 'socks5',
    host: 'api.example.',
  });
  expect(await transport.request(version)).toMatchObject({ kind: 'done' });
  expect(proxy.targets).toEqual([`api.example.:${server.port}`]);
  expect(server.greeted).toEqual(['api.example']);
});

describe('a cluster whose CA is an intermediate', async () => {
  const intermediate = await createIntermediateAuthority(authority, 'cluster');
  const transportTo = (server: NamedServer, more: object = {}): Promise<Transport> =>
    transportOf({
      server: `https://127.0.0.1:${server.port}`,
      'certificate-authority-data': encoded(intermediate.certificate),
      ...more,
    });

  it.each([
    ['HTTP/2', 100],
    ['HTTP/1.1', 0],
  ])('serves requests and watches over %s without the root CA', async (_, streams) => {
    const transport = await transportTo(await startServer(intermediate, '127.0.0.1', streams));
    expect(await transport.request(version)).toMatchObject({ kind: 'done' });
    await expect(openWatch(transport)).resolves.toBeDefined();
  });

  it('is reachable through an HTTPS proxy that has a certificate of that CA', async () => {
    const proxy = await httpProxy({ certificate: await createServingCertificate(intermediate) });
    const transport = await transportTo(await startServer(intermediate, '127.0.0.1'), {
      'proxy-url': `https://127.0.0.1:${proxy.port}`,
    });
    expect(await transport.request(version)).toMatchObject({ kind: 'done' });
    expect(proxy.targets).toHaveLength(1);
  });

  it.each([
    ['the root CA', () => Promise.resolve(authority)],
    ['another intermediate', () => createIntermediateAuthority(authority, 'other')],
    ['another CA with the same name', () => createIntermediateAuthority(authority, 'cluster')],
  ])('does not trust a server with a certificate of %s', async (_, issuer) => {
    const server = await startServer(await issuer(), '127.0.0.1');
    const transport = await transportTo(server);
    expect(await transport.request(write)).toMatchObject({ kind: 'unknown', sent: false });
    expect(server.paths).toEqual([]);
  });
});
