import { KubeConfig, type User } from '@kubernetes/client-node';
import { describe, expect, it, vi } from 'vitest';
import { kubeconfigAccess } from '../../../src/kube/config/kubeconfig.ts';
import { openCluster } from '../../../src/kube/cluster.ts';
import { failure } from '../support/diagnostics.ts';
import {
  authority,
  base64,
  clientOf,
  clock,
  testKubeConfig,
  UNUSED_SERVER,
  useCleanEnvironment,
  userWithPlugin,
} from './contract.ts';

useCleanEnvironment();

describe('a KubeConfig of client-node version 2', () => {
  testKubeConfig(2, () => new KubeConfig());
});

describe('a KubeConfig', () => {
  function configOf(user: User, server = UNUSED_SERVER): KubeConfig {
    const config = new KubeConfig();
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
