import { existsSync, rmSync } from 'node:fs';
import { delimiter } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { kubeconfigAccess } from '../../../src/kube/config/kubeconfig.ts';
import { readKubeconfig } from '../../../src/kube/config/kubeconfig-file.ts';
import type { Clock } from '../../../src/util/clock.ts';
import type { ClusterAccess } from '../../../src/kube/transport/sockets.ts';
import {
  createAuthority,
  createClientCertificate,
  type KeyPair,
} from '../../../harness/cluster/certificates.ts';
import { filesForTest, type TestFiles } from '../support/local-server.ts';
import { failure } from '../support/diagnostics.ts';

let files: TestFiles;
let now = 0;
const clock: Clock = { now: () => now, wall: () => now, schedule: () => () => undefined };

beforeEach(() => {
  files = filesForTest();
  for (const name of ['KUBECONFIG', 'HTTPS_PROXY', 'https_proxy']) vi.stubEnv(name, '');
  vi.stubEnv('HOME', files.path());
});

afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
});

/** Opens a kubeconfig with this text. */
function openKubeconfigText(text: string): Promise<ClusterAccess> {
  return kubeconfigAccess({ kubeconfig: files.write('config', text), context: undefined }, clock);
}

function access(cluster: string, user: string): Promise<ClusterAccess> {
  return openKubeconfigText(`
apiVersion: v1
kind: Config
current-context: here
clusters: [{ name: c, cluster: { server: 'https://10.0.0.1:6443'${cluster} } }]
users: [{ name: u, user: { ${user} } }]
contexts: [{ name: here, context: { cluster: c, user: u, namespace: billing } }]
`);
}

async function clientCertificates(): Promise<[KeyPair, KeyPair]> {
  const authority = await createAuthority();
  const create = (): Promise<KeyPair> => createClientCertificate(authority, 'jane', []);
  return [await create(), await create()];
}

describe('a kubeconfig', () => {
  it('provides the server, the namespace and a description of its source', async () => {
    const { server, namespace, source } = await access('', 'token: t');
    expect({ server, namespace, source }).toEqual({
      server: 'https://10.0.0.1:6443',
      namespace: 'billing',
      source: `kubeconfig ${files.path('config')}, context here`,
    });
  });

  it.each([
    ['token: t', 'Bearer t'],
    ['username: a, password: b', 'Basic YTpi'],
    ['password: b', 'Basic OmI='],
    ['token: t, tokenFile: missing', 'Bearer t'],
    ['', undefined],
  ])('with user { %s } authenticates as %s', async (user, header) => {
    expect(await (await access('', user)).authorization(false)).toBe(header);
  });

  it('reloads a token file periodically, and also after the API server rejects the token', async () => {
    files.write('token', 'one\n');
    const credentials = await access('', 'tokenFile: token, token: unused');
    files.write('token', 'two\n');
    expect(await credentials.authorization(false)).toBe('Bearer one');
    expect(await credentials.authorization(true)).toBe('Bearer two');
    files.write('token', 'three\n');
    now += 31_000;
    expect(await credentials.authorization(false)).toBe('Bearer three');
    rmSync(files.path('token'));
    expect(await credentials.authorization(true)).toBe('Bearer three');
  });

  it('uses the inline token until the token file is readable', async () => {
    const credentials = await access('', 'tokenFile: token, token: beside');
    files.write('token', 'in the file\n');
    expect(await credentials.authorization(true)).toBe('Bearer in the file');
    files.write('token', '\n');
    expect(await credentials.authorization(true)).toBe('Bearer in the file');
  });

  it('is reloaded when its credentials are rejected', async () => {
    const credentials = await access('', 'token: one, as: jane');
    await access('', 'token: two, as: joe');
    expect(await credentials.authorization(false)).toBe('Bearer one');
    expect(credentials.headers).toEqual({ 'impersonate-user': 'jane' });
    expect(await credentials.authorization(true)).toBe('Bearer two');
    expect(credentials.headers).toEqual({ 'impersonate-user': 'joe' });
    files.write('config', 'half of it: [');
    expect(await credentials.authorization(true)).toBe('Bearer two');
  });

  it('uses a new client certificate after a reload, and runs a new exec plugin only once for concurrent requests', async () => {
    const [one, two] = await clientCertificates();
    const data = ({ certificate, key }: KeyPair): string =>
      `client-certificate-data: ${Buffer.from(certificate).toString('base64')}, ` +
      `client-key-data: ${Buffer.from(key).toString('base64')}`;
    const credentials = await access('', data(one));
    await access('', data(two));
    await credentials.authorization(true);
    expect(credentials.tls.cert?.toString()).toBe(two.certificate);
    const script = `echo >>${files.path('runs')}; echo '{ "status": { "token": "t" } }'`;
    const exec = { apiVersion: 'client.authentication.k8s.io/v1', command: 'sh' };
    const plugin = `exec: ${JSON.stringify({ ...exec, args: ['-c', script] })}`;
    files.write('config', files.read('config').replace(data(two), plugin));
    const answers = await Promise.all([1, 2].map(async () => credentials.authorization(true)));
    expect(answers).toEqual(['Bearer t', 'Bearer t']);
    expect(files.read('runs')).toBe('\n');
  });

  it('after a reload, restarts an exec plugin that hangs', async () => {
    const credentials = await access('', 'token: one');
    const pid = files.path('pid');
    const script = `[ -e ${pid} ] || { echo $$ >${pid}; exec sleep 60; }; echo '{ "status": { "token": "t" } }'`;
    const exec = JSON.stringify({ command: 'sh', args: ['-c', script] });
    files.write(
      'config',
      files.read('config').replace('token: one', () => `exec: ${exec}`),
    );
    const first = credentials.authorization(true);
    await expect.poll(() => existsSync(pid) && files.read('pid')).toMatch(/\n$/);
    now += 31_000;
    expect(await credentials.authorization(true)).toBe('Bearer t');
    process.kill(Number(files.read('pid')));
    await expect(first).rejects.toThrow(/failed with SIGTERM;/);
  });

  it('keeps its original context on reload, and ignores new credentials if the server URL has changed', async () => {
    const credentials = await access('', 'token: one');
    const other = files.read('config').replace('token: one', 'token: two');
    files.write('config', other.replace('10.0.0.1', '10.0.0.2'));
    expect(await credentials.authorization(true)).toBe('Bearer one');
    files.write('config', other.replace('current-context: here', 'current-context: there'));
    expect(await credentials.authorization(true)).toBe('Bearer two');
  });

  it('reloads the client certificate periodically and after a rejection, but ignores a certificate that does not match the key', async () => {
    const [one, two] = await clientCertificates();
    files.write('tls.crt', one.certificate);
    files.write('tls.key', one.key);
    const credentials = await access('', 'client-certificate: tls.crt, client-key: tls.key');
    const { tls } = credentials;
    const later = (): ClusterAccess['tls'] => {
      now += 31_000;
      return credentials.tls;
    };
    expect(later()).toBe(tls);
    files.write('tls.crt', two.certificate);
    expect(later()).toBe(tls);
    files.write('tls.key', two.key);
    expect(credentials.tls).toBe(tls);
    await credentials.authorization(true);
    expect(credentials.tls.cert?.toString()).toBe(two.certificate);
    files.write('tls.crt', one.certificate);
    files.write('tls.key', one.key);
    expect(later()).toEqual(tls);
  });

  it('applies the TLS settings, resolves relative paths, and prefers inline data to files', async () => {
    files.write('ca.crt', 'from the file');
    const file =
      ', tls-server-name: name, insecure-skip-tls-verify: true, certificate-authority: ca.crt';
    const options = { servername: 'name', rejectUnauthorized: false };
    expect((await access(file, '')).tls).toEqual({ ca: Buffer.from('from the file'), ...options });
    const data = `${file}, certificate-authority-data: ZGF0YQ==`;
    expect((await access(data, '')).tls).toEqual({ ca: Buffer.from('data'), ...options });
  });

  it('provides impersonation headers', async () => {
    const { headers } = await access(
      '',
      'token: t, as: jane, as-uid: "1", as-groups: [a, b], as-user-extra: { Scopes/x: [y] }',
    );
    expect(headers).toEqual({
      'impersonate-user': 'jane',
      'impersonate-uid': '1',
      'impersonate-group': ['a', 'b'],
      'impersonate-extra-scopes%2fx': ['y'],
    });
  });

  it('uses a proxy if proxy-url is set', async () => {
    const proxied = await access(', proxy-url: http://proxy:3128', '');
    expect(proxied).toHaveProperty('agent');
    expect(await access('', '')).not.toHaveProperty('agent');
  });
});

describe('the server of a kubeconfig', () => {
  it.each([
    ['HTTPS://10.0.0.1', 'https://10.0.0.1', 'Bearer t'],
    ['https://10.0.0.1/k8s', 'https://10.0.0.1/k8s', 'Bearer t'],
    ['localhost:8080', 'http://localhost:8080', undefined],
    ['10.0.0.1:6443', 'http://10.0.0.1:6443', undefined],
    ['"[fd00::1]:6443"', 'http://[fd00::1]:6443', undefined],
  ])('%s is normalized to %s, with authorization %s', async (written, server, authorization) => {
    const credentials = await openKubeconfigText(kubeconfigFor(written));
    expect(credentials.server).toBe(server);
    expect(await credentials.authorization(false)).toBe(authorization);
    expect(credentials.headers).toEqual({ 'impersonate-user': 'joe' });
  });

  it.each(['ftp://10.0.0.1', '10.0.0.1:6443/k8s', 'https://'])(
    'is rejected if it is %s',
    async (written) => {
      await expect(openKubeconfigText(kubeconfigFor(written))).rejects.toThrow(
        /is not an http or https address/,
      );
    },
  );

  it.each([
    'token: secret',
    'tokenFile: /missing',
    'username: jane, password: secret',
    'exec: { command: /missing }',
  ])(
    'given a plain HTTP URL, receives the impersonation headers but not the credentials { %s }',
    async (user) => {
      const credentials = await openKubeconfigText(kubeconfigFor('http://10.0.0.1', user));
      expect(await credentials.authorization(false)).toBeUndefined();
      expect(credentials.headers).toEqual({ 'impersonate-user': 'joe' });
    },
  );

  function kubeconfigFor(server: string, user = 'token: t'): string {
    return `{ current-context: a, contexts: [{ name: a, context: { cluster: c, user: u } }],
      clusters: [{ name: c, cluster: { server: ${server} } }],
      users: [{ name: u, user: { ${user}, as: joe } }] }`;
  }
});

it('several kubeconfigs are merged, and the first entry with a given name wins', () => {
  const one = files.write(
    'one',
    `{ contexts: [{ name: a, context: { cluster: c, user: u } }],
         clusters: [{ name: c, cluster: { server: 'https://one' } }] }`,
  );
  const two = files.write(
    'two',
    `{ current-context: a,
         users: [{ name: u, user: { client-key: two.key } }],
         clusters: [{ name: c, cluster: { server: 'https://two' } }] }`,
  );
  vi.stubEnv('KUBECONFIG', [one, files.path('missing'), two].join(delimiter));
  expect(readKubeconfig(undefined, undefined)).toMatchObject({
    context: 'a',
    cluster: { server: 'https://one' },
    user: { keyFile: files.path('two.key') },
  });
});

describe('an invalid kubeconfig', () => {
  it.each([
    ['a: [', /is not YAML: .* in line \d+$/],
    ['- a', /is not a kubeconfig/],
    ['', /it has no current-context: set KUBECONFIG/],
    ['current-context: x', /has no context named x; available contexts: none/],
    [
      '{ current-context: a, contexts: [{ name: a, context: { cluster: c } }] }',
      /context a names the cluster c, which is not defined/,
    ],
    [
      '{ current-context: a, contexts: [{ name: a, context: {} }] }',
      /context a has no cluster with a server/,
    ],
  ])('fails with a specific message: %s', async (yaml, message) => {
    await expect(openKubeconfigText(yaml)).rejects.toEqual(failure('CONFIGURATION', message));
  });

  it.each([
    ['', 'client-certificate-data: Z2FyYmFnZQ==, client-key-data: eA=='],
    ['', 'client-certificate: missing.crt'],
    ['', 'tokenFile: missing'],
    [', certificate-authority-data: DATA+OMITTED', ''],
  ])('fails with CONFIGURATION for cluster { %s } and user { %s }', async (cluster, user) => {
    await expect(access(cluster, user)).rejects.toMatchObject({ code: 'CONFIGURATION' });
  });

  it('suggests leasehold dev if the file is missing', () => {
    expect(() => readKubeconfig(undefined, undefined)).toThrow(
      /~\/\.kube\/config: there is no .*'npx leasehold dev'/,
    );
  });
});
