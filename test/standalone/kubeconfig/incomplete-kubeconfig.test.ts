import { KubeConfig } from '@kubernetes/client-node';
import { describe, expect, it, vi } from 'vitest';
import { createAuthority, createClientCertificate } from '../../../harness/cluster/certificates.ts';
import { inClusterAccess } from '../../../src/kube/config/in-cluster.ts';
import { readKubeconfig } from '../../../src/kube/config/kubeconfig-file.ts';
import { kubeconfigAccess } from '../../../src/kube/config/kubeconfig.ts';
import { failure } from '../support/diagnostics.ts';
import { clock, UNUSED_SERVER, useCleanEnvironment } from './contract.ts';
import { filesForTest } from '../support/local-server.ts';

useCleanEnvironment();

async function authorizationOf(kubeconfig: string | KubeConfig) {
  return (await kubeconfigAccess({ kubeconfig, context: undefined }, clock)).authorization(false);
}

describe('a KubeConfig', () => {
  const configWith = (fields: object): KubeConfig =>
    Object.assign(
      new KubeConfig(),
      {
        currentContext: 'x',
        contexts: [{ name: 'x', cluster: 'c', user: 'u' }],
        clusters: [{ name: 'c', server: UNUSED_SERVER }],
        users: [{ name: 'u', token: 't' }],
      },
      fields,
    );

  it.each([
    ['contexts', /available contexts: none/],
    ['clusters', /context x has no cluster with a server/],
    ['users', /names the user u, which is not defined/],
  ])('without %s is rejected', async (section, message) => {
    await expect(authorizationOf(configWith({ [section]: [] }))).rejects.toEqual(
      failure('CONFIGURATION', message),
    );
  });

  it('whose context names no user is anonymous', async () => {
    expect(await authorizationOf(configWith({}))).toBe('Bearer t');
    expect(
      await authorizationOf(configWith({ contexts: [{ name: 'x', cluster: 'c' }] })),
    ).toBeUndefined();
  });

  it('may have only the older spelling applytoHTTPSOptions', async () => {
    const applytoHTTPSOptions = (options: object) =>
      Object.assign(options, { headers: { Authorization: 'Bearer old' } });
    expect(
      await authorizationOf(configWith({ applyToHTTPSOptions: undefined, applytoHTTPSOptions })),
    ).toBe('Bearer old');
  });

  it.each([
    ['auth-provider gcp', { authProvider: { name: 'gcp', config: {} } }],
    ['exec plugin', { exec: { command: process.execPath, args: ['-p', '\'{"status":{}}\''] } }],
  ])('is rejected if its %s returns no credentials', async (source, user) => {
    await expect(authorizationOf(configWith({ users: [{ name: 'u', ...user }] }))).rejects.toEqual(
      failure('CONFIGURATION', `${source} returned no credentials`),
    );
  });

  it('reports why its auth-provider has failed', async () => {
    const config = configWith({
      users: [{ name: 'u', authProvider: { name: 'custom' } }],
      applyToHTTPSOptions: () => Promise.reject(new Error('expired')),
    });
    await expect(authorizationOf(config)).rejects.toEqual(
      failure('CONFIGURATION', /auth-provider returned no credentials: expired/),
    );
  });
});

describe('a kubeconfig file', () => {
  const fileWith = (...users: unknown[]): string =>
    filesForTest().write(
      'config',
      JSON.stringify({
        'current-context': 'x',
        contexts: [{ name: 'x', context: { cluster: 'c', user: 'u' } }],
        clusters: [{ name: 'c', cluster: { server: UNUSED_SERVER } }],
        users,
      }),
    );

  it.each([
    ['a user without fields', [{ name: 'u' }], undefined],
    ['an empty list item', [null, { name: 'u', user: { token: 't' } }], 'Bearer t'],
    [
      'a username without a password',
      [{ name: 'u', user: { username: 'a' } }],
      `Basic ${btoa('a:')}`,
    ],
  ])('may have %s', async (_, users, authorization) => {
    expect(await authorizationOf(fileWith(...users))).toBe(authorization);
  });

  it.each([
    [
      'gcp',
      /auth-provider gcp returned no credentials; use the exec plugin gke-gcloud-auth-plugin/,
    ],
    ['azure', /auth-provider azure returned no credentials; use the exec plugin kubelogin/],
    ['openstack', /auth-provider openstack returned no credentials; use an exec plugin/],
    ['oidc', /auth-provider oidc has no valid id-token/],
  ])('with the auth-provider %s is rejected', async (name, message) => {
    const user = { 'auth-provider': { name, config: { 'access-token': 't' } } };
    await expect(authorizationOf(fileWith({ name: 'u', user }))).rejects.toEqual(
      failure('CONFIGURATION', message),
    );
  });

  it('may have a client certificate beside an auth-provider that returns nothing', async () => {
    const { certificate, key } = await createClientCertificate(await createAuthority(), 'mia', []);
    const user = {
      'auth-provider': { name: 'oidc', config: {} },
      'client-certificate-data': btoa(certificate),
      'client-key-data': btoa(key),
    };
    expect(await authorizationOf(fileWith({ name: 'u', user }))).toBeUndefined();
  });

  it('without users says so if --user names one', () => {
    expect(() => readKubeconfig(fileWith(), undefined, { user: 'u' })).toThrow(
      'available users: none',
    );
  });

  it('is not found by a path with ~, and the error says why', () => {
    vi.stubEnv('KUBECONFIG', '~/missing');
    expect(() => readKubeconfig(undefined, undefined)).toThrow('only a shell expands ~');
  });
});

it('the in-cluster configuration names the variables that it lacks', () => {
  expect(() => inClusterAccess({}, clock, filesForTest().path())).toThrow(
    'KUBERNETES_SERVICE_HOST',
  );
});
