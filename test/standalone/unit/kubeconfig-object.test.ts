import { rmSync } from 'node:fs';
import { createServer } from 'node:https';
import { TLSSocket } from 'node:tls';
import { KubeConfig as KubeConfig2, type Cluster, type User } from '@kubernetes/client-node';
import { KubeConfig as KubeConfig0 } from 'client-node-0';
import { KubeConfig as KubeConfig1 } from 'client-node-1';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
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
import { httpProxy, socksProxy } from './local-proxy.ts';
import { filesForTest, listen } from './local-server.ts';
import { failure } from './diagnostics.ts';

const MAJORS = [
  { major: 0, create: () => new KubeConfig0() },
  { major: 1, create: () => new KubeConfig1() },
  { major: 2, create: () => new KubeConfig2() },
] satisfies { major: number; create: () => KubeConfigLike }[];
const UNUSED_SERVER = 'https://127.0.0.1:1';

const authority = await createAuthority();
const serving = await createServingCertificate(authority, ['127.0.0.1', 'api.example']);
const base64 = (text: string): string => Buffer.from(text).toString('base64');

let now = 0;
/** Time stands still unless a test advances it, and no request times out. */
const clock: Clock = { now: () => now, wall: () => now, schedule: () => () => undefined };

beforeEach(() => {
  for (const name of ['HTTPS_PROXY', 'HTTP_PROXY', 'NO_PROXY', 'KUBERNETES_SERVICE_HOST']) {
    vi.stubEnv(name, '');
    vi.stubEnv(name.toLowerCase(), '');
  }
});

afterEach(() => {
  vi.unstubAllEnvs();
});

/**
 * Starts an HTTPS server that echoes the credentials of each request. It responds with 401 if the Authorization header
 * is listed in `rejected`.
 */
async function startEchoServer(rejected: readonly string[] = []): Promise<Cluster> {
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
  const address = `https://127.0.0.1:${String(await listen(server))}`;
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
async function clientOf(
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
function userWithPlugin(): { user: User; print: (status: object) => void } {
  const files = filesForTest();
  return {
    user: { name: 'u', exec: { command: 'cat', args: [files.path('credential')] } },
    print: (status) => void files.write('credential', JSON.stringify({ status })),
  };
}

describe.each(MAJORS)('a KubeConfig of client-node version $major', ({ major, create }) => {
  function configOf(cluster: Cluster, user: Omit<User, 'name'>): ReturnType<typeof create> {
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

  it.each([
    ['http', httpProxy],
    ['socks5', socksProxy],
  ])('connects through the %s proxy in proxyUrl', async (scheme, start) => {
    const proxy = await start();
    const cluster = {
      ...(await startEchoServer()),
      proxyUrl: `${scheme}://127.0.0.1:${String(proxy.port)}`,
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
      const config = configOf(await startEchoServer(), {}) as KubeConfig2;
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
});

describe('a KubeConfig', () => {
  function configOf(user: User, server = UNUSED_SERVER): KubeConfig2 {
    const config = new KubeConfig2();
    config.loadFromClusterAndUser(
      { name: 'c', server, caData: base64(authority.certificate), skipTLSVerify: false },
      user,
    );
    return config;
  }

  it('does not run an exec plugin if its credentialPluginPolicy is DenyAll', async () => {
    const { user, print } = userWithPlugin();
    print({ token: 't' });
    const kubeconfig = configOf(user);
    kubeconfig.setExecCredentialPluginPolicy({ credentialPluginPolicy: 'DenyAll' });
    await expect(openCluster({ kubeconfig })).rejects.toEqual(failure('CONFIGURATION', /DenyAll/));
  });

  it('still gives the application an HTTP agent with the right CA after leasehold has used it', async () => {
    const config = configOf({ name: 'u' });
    await clientOf(config);
    const options = {};
    await config.applyToHTTPSOptions(options);
    expect(options).toMatchObject({
      agent: { options: { ca: Buffer.from(authority.certificate) } },
    });
  });

  it('works if it has only applytoHTTPSOptions(), the spelling in older 0.x versions of client-node', async () => {
    const config = new KubeConfig0();
    config.loadFromClusterAndUser(await startEchoServer(), { name: 'u', token: 't' });
    const applytoHTTPSOptions: unknown = Reflect.get(config, 'applyToHTTPSOptions');
    Object.assign(config, { applytoHTTPSOptions, applyToHTTPSOptions: undefined });
    expect(await (await clientOf(config))()).toEqual({ authorization: 'Bearer t' });
  });

  it('uses HTTPS_PROXY, except for the API server of this Pod', async () => {
    vi.stubEnv('HTTPS_PROXY', 'http://127.0.0.1:1');
    const choice = {
      kubeconfig: configOf({ name: 'u' }, 'https://api.example:443'),
      context: undefined,
    };
    expect(await kubeconfigAccess(choice, clock)).toHaveProperty('agent');
    vi.stubEnv('KUBERNETES_SERVICE_HOST', 'api.example');
    vi.stubEnv('KUBERNETES_SERVICE_PORT', '443');
    expect(await kubeconfigAccess(choice, clock)).not.toHaveProperty('agent');
  });

  it('is not passed to the supervisor, as it contains credentials', async () => {
    const { choice, transport } = await openCluster({
      kubeconfig: configOf({ name: 'u', token: 'secret' }),
    });
    transport.close();
    expect(JSON.stringify(choice)).toBe('{}');
  });
});

it.each([[null], [7], [{ clusters: [] }]])(
  'the kubeconfig %j is an invalid argument',
  async (value) => {
    await expect(openCluster({ kubeconfig: value as unknown as string })).rejects.toEqual(
      failure('INVALID_ARGUMENT', /^kubeconfig must be the path of a file, or a KubeConfig/),
    );
  },
);
