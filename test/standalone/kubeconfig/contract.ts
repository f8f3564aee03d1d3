import { rmSync } from 'node:fs';
import { createServer } from 'node:https';
import { TLSSocket } from 'node:tls';
import type { Cluster, KubeConfig, User } from '@kubernetes/client-node';
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import type { Clock } from '../../../src/util/clock.ts';
import { kubeconfigAccess } from '../../../src/kube/config/kubeconfig.ts';
import { openCluster } from '../../../src/kube/cluster.ts';
import { Transport } from '../../../src/kube/transport/transport.ts';
import { connect, type KubeConfigLike } from '../../../src/index.ts';
import { ApiServer } from '../../../src/testing/index.ts';
import {
  createAuthority,
  createClientCertificate,
  createServingCertificate,
} from '../../../harness/cluster/certificates.ts';
import { httpProxy, socksProxy } from '../support/local-proxy.ts';
import { filesForTest, listen } from '../support/local-server.ts';
import { failure } from '../support/diagnostics.ts';

export const UNUSED_SERVER = 'https://127.0.0.1:1';

export const authority = await createAuthority();
const serving = await createServingCertificate(authority, ['127.0.0.1', 'api.example']);
export const base64 = (text: string): string => Buffer.from(text).toString('base64');

let now = 0;
/** Time stands still unless a test advances it, and no request times out. */
export const clock: Clock = { now: () => now, wall: () => now, schedule: () => () => undefined };

/**
 * Starts an HTTPS server that echoes the credentials of each request. It responds with 401 if the Authorization header
 * is listed in `rejected`.
 */
export async function startEchoServer(rejected: readonly string[] = []): Promise<Cluster> {
  const tls = { cert: serving.certificate, key: serving.key, ca: authority.certificate };
  const server = createServer(
    { ...tls, requestCert: true, rejectUnauthorized: false },
    (request, response) => {
      const { socket } = request;
      if (!(socket instanceof TLSSocket)) throw new Error('the connection has no TLS');
      const { authorization, 'impersonate-user': impersonated } = request.headers;
      const subject = socket.getPeerX509Certificate()?.subject;
      response.statusCode = rejected.includes(authorization ?? '') ? 401 : 200;
      response.end(
        JSON.stringify({
          authorization,
          impersonated,
          subject,
          servername: socket.servername || undefined,
        }),
      );
    },
  );
  const address = `https://127.0.0.1:${await listen(server)}`;
  return {
    name: 'c',
    server: address,
    caData: base64(authority.certificate),
    skipTLSVerify: false,
  };
}

/**
 * Connects with this KubeConfig. Returns a function that sends `GET /` and returns the response body, or the failure.
 */
export async function clientOf(
  kubeconfig: KubeConfigLike,
  context?: string,
): Promise<() => Promise<unknown>> {
  const transport = new Transport(await kubeconfigAccess({ kubeconfig, context }, clock), clock);
  onTestFinished(() => transport.close());
  return async () => {
    const outcome = await transport.request({ method: 'GET', path: '/' });
    return outcome.kind === 'done' ? outcome.body : outcome;
  };
}

/** Returns a kubeconfig user with an exec credential plugin. `print()` sets the credentials that the plugin outputs. */
export function userWithPlugin(): { user: User; print: (status: object) => void } {
  const files = filesForTest();
  return {
    user: { name: 'u', exec: { command: 'cat', args: [files.path('credential')] } },
    print: (status) => void files.write('credential', JSON.stringify({ status })),
  };
}

/** Hides the machine's proxy and Pod from the tests of a file. */
export function useCleanEnvironment(): void {
  beforeEach(() => {
    for (const name of ['HTTPS_PROXY', 'HTTP_PROXY', 'NO_PROXY', 'KUBERNETES_SERVICE_HOST']) {
      vi.stubEnv(name, '');
      vi.stubEnv(name.toLowerCase(), '');
    }
  });

  afterEach(() => {
    vi.unstubAllEnvs();
  });
}

/** Registers the tests that each major version of client-node must pass. */
export function testKubeConfig(major: number, create: () => KubeConfig): void {
  function configOf(cluster: Cluster, user: Omit<User, 'name'>): KubeConfig {
    const config = create();
    config.loadFromClusterAndUser(cluster, { name: 'u', ...user });
    return config;
  }

  it('connects and acquires a lock in the namespace of its context', async () => {
    const server = await ApiServer.start();
    onTestFinished(() => server.stop());
    const kubeconfig = create();
    kubeconfig.loadFromString(server.kubeconfig({ namespace: 'kube-system' }));
    await using leasehold = await connect({ kubeconfig, ttl: '1h' });
    expect(leasehold.namespace).toBe('kube-system');
    expect(await leasehold.lock('invoices').run(() => 'done')).toBe('done');
  });

  it('sends basic authentication and the TLS server name', async () => {
    const cluster = { ...(await startEchoServer()), tlsServerName: 'api.example' };
    const request = await clientOf(configOf(cluster, { username: 'a', password: 'b' }));
    expect(await request()).toEqual({ authorization: 'Basic YTpi', servername: 'api.example' });
  });

  it('verifies the server unless skipTLSVerify is set', async () => {
    const cluster = {
      ...(await startEchoServer()),
      caData: base64((await createAuthority()).certificate),
    };
    const verifying = await clientOf(configOf(cluster, {}));
    expect(await verifying()).toMatchObject({ kind: 'unknown' });
    const trusting = await clientOf(configOf({ ...cluster, skipTLSVerify: true }, {}));
    expect(await trusting()).toEqual({});
  });

  it('uses the new credentials for the next request after the application changes the user', async () => {
    const cluster = await startEchoServer();
    const config = configOf(cluster, { token: 'one', impersonateUser: 'jane' });
    const request = await clientOf(config);
    expect(await request()).toEqual({ authorization: 'Bearer one', impersonated: 'jane' });
    Object.assign(config.users[0] ?? {}, { token: 'two' });
    expect(await request()).toEqual({ authorization: 'Bearer two', impersonated: 'jane' });
    const { certificate, key } = await createClientCertificate(authority, 'joe', []);
    config.loadFromClusterAndUser(cluster, {
      name: 'v',
      certData: base64(certificate),
      keyData: base64(key),
    });
    expect(await request()).toEqual({ subject: 'CN=joe' });
  });

  it('never sends the credentials of another cluster', async () => {
    const config = configOf(await startEchoServer(), { token: 'ours' });
    const request = await clientOf(config);
    const other = { name: 'other', server: UNUSED_SERVER, skipTLSVerify: false };
    config.addCluster(other);
    config.addUser({ name: 'other', token: 'theirs' });
    config.addContext({ name: 'other', cluster: 'other', user: 'other' });
    config.setCurrentContext('other');
    now += 31_000;
    expect(await request()).toEqual({ authorization: 'Bearer ours' });
    config.loadFromClusterAndUser(other, { name: 'u', token: 'theirs' });
    now += 31_000;
    expect(await request()).toEqual({ authorization: 'Bearer ours' });
  });

  it('selects the context named by the `context` option without modifying the KubeConfig', async () => {
    const config = configOf(await startEchoServer(), { token: 'current' });
    config.addUser({ name: 'v', token: 'chosen' });
    config.addContext({ name: 'second', cluster: 'c', user: 'v' });
    const before = config.exportConfig();
    expect(await (await clientOf(config, 'second'))()).toEqual({ authorization: 'Bearer chosen' });
    expect(config.exportConfig()).toBe(before);
  });

  it('rereads the token file of loadFromCluster() as soon as the API server rejects the token', async () => {
    const files = filesForTest();
    const rejected: string[] = [];
    const inCluster = create();
    inCluster.loadFromCluster(files.path());
    const authProvider = inCluster.getCurrentUser()?.authProvider as {
      config: { tokenFile: string };
    };
    expect(authProvider.config.tokenFile).toMatch(/token$/);
    authProvider.config.tokenFile = files.write('token', 'one\n');
    const request = await clientOf(configOf(await startEchoServer(rejected), { authProvider }));
    expect(await request()).toEqual({ authorization: 'Bearer one' });
    files.write('token', 'two\n');
    rejected.push('Bearer one');
    expect(await request()).toEqual({ authorization: 'Bearer two' });
  });

  it('reloads client certificate files, and keeps the old certificate while a file is missing', async () => {
    const files = filesForTest();
    const issue = async (name: string): Promise<{ certFile: string; keyFile: string }> => {
      const { certificate, key } = await createClientCertificate(authority, name, []);
      return { certFile: files.write('cert', certificate), keyFile: files.write('key', key) };
    };
    const request = await clientOf(configOf(await startEchoServer(), await issue('jane')));
    rmSync(files.path('key'));
    now += 31_000;
    expect(await request()).toEqual({ subject: 'CN=jane' });
    await issue('joe');
    now += 31_000;
    expect(await request()).toEqual({ subject: 'CN=joe' });
  });

  it('renews the expired token and certificate of an exec plugin', async () => {
    const { user, print } = userWithPlugin();
    const expirationTimestamp = '2000-01-01T00:00:00Z';
    print({ token: 'one', expirationTimestamp });
    const request = await clientOf(configOf(await startEchoServer(['Bearer one']), user));
    print({ token: 'two', expirationTimestamp });
    expect(await request()).toEqual({ authorization: 'Bearer two' });
    const { certificate, key } = await createClientCertificate(authority, 'jane', []);
    print({ clientCertificateData: certificate, clientKeyData: key });
    now += 31_000;
    expect(await request()).toEqual({ subject: 'CN=jane' });
  });

  // Version 2 has no provider that runs a command.
  if (major < 2) {
    it('renews the expired token of an auth provider', async () => {
      const files = filesForTest();
      const print = (token: string): string =>
        files.write('token', JSON.stringify({ token, expiry: '2000-01-01T00:00:00Z' }));
      const config = {
        'cmd-path': 'cat',
        'cmd-args': print('one'),
        'token-key': '{.token}',
        'expiry-key': '{.expiry}',
      };
      const request = await clientOf(
        configOf(await startEchoServer(), { authProvider: { name: 'gcp', config } }),
      );
      expect(await request()).toEqual({ authorization: 'Bearer one' });
      print('two');
      now += 31_000;
      expect(await request()).toEqual({ authorization: 'Bearer two' });
    });
  }

  it.each([
    ['http', httpProxy],
    ['socks5', socksProxy],
  ])('connects through the %s proxy in proxyUrl', async (scheme, start) => {
    const proxy = await start();
    const cluster = {
      ...(await startEchoServer()),
      proxyUrl: `${scheme}://127.0.0.1:${proxy.port}`,
    };
    const request = await clientOf(configOf(cluster, { token: 't' }));
    expect(await request()).toEqual({ authorization: 'Bearer t' });
    expect(proxy.targets).toEqual([new URL(cluster.server).host]);
  });

  it('sends no credentials to an http server', async () => {
    const kubeconfig = configOf(
      { name: 'c', server: 'http://127.0.0.1:1', skipTLSVerify: false },
      { token: 't' },
    );
    const access = await kubeconfigAccess({ kubeconfig, context: undefined }, clock);
    expect(await access.authorization(false)).toBeUndefined();
  });

  it('fails with CONFIGURATION if the KubeConfig is empty, the context is unknown, or the exec plugin fails', async () => {
    await expect(openCluster({ kubeconfig: create() })).rejects.toEqual(
      failure('CONFIGURATION', /^the KubeConfig object: has no current context: load it first/),
    );
    const kubeconfig = configOf(
      { name: 'c', server: UNUSED_SERVER, skipTLSVerify: false },
      userWithPlugin().user,
    );
    await expect(openCluster({ kubeconfig, context: 'x' })).rejects.toEqual(
      failure('CONFIGURATION', /has no context named x; available contexts: loaded-context$/),
    );
    await expect(openCluster({ kubeconfig })).rejects.toEqual(
      failure('CONFIGURATION', /exec plugin returned no credentials: .*No such file/),
    );
  });

  if (major > 0) {
    it('uses a custom authenticator', async () => {
      const config = configOf(await startEchoServer(), {});
      config.addAuthenticator({
        isAuthProvider: () => true,
        applyAuthentication(_user, options) {
          options.headers = { authorization: 'Bearer custom' };
          return Promise.resolve();
        },
      });
      expect(await (await clientOf(config))()).toEqual({ authorization: 'Bearer custom' });
    });
  }
}
