import { describe, expect, it } from 'vitest';
import { environmentProxy } from '../../../src/kube/config/environment-proxy.ts';
import { proxySettings } from '../../../src/kube/config/proxy.ts';
import { httpProxy } from '../support/local-proxy.ts';
import { transportTo } from '../support/local-server.ts';

const addressOf = (env: NodeJS.ProcessEnv, server = 'https://api.example'): string | undefined =>
  environmentProxy(env, server)?.url.href;

describe('the proxy from environment variables', () => {
  it.each([
    [{}, undefined],
    [{ HTTPS_PROXY: 'http://proxy:3128' }, 'http://proxy:3128/'],
    [{ https_proxy: 'socks5://proxy:1080' }, 'socks5://proxy:1080'],
    [{ HTTPS_PROXY: '', https_proxy: 'http://proxy' }, 'http://proxy/'],
    [{ HTTPS_PROXY: 'proxy:3128' }, 'http://proxy:3128/'],
    [{ HTTPS_PROXY: 'jane:secret@proxy' }, 'http://jane:secret@proxy/'],
    [{ HTTPS_PROXY: 'http://' }, undefined],
    [{ HTTP_PROXY: 'http://proxy:3128' }, undefined],
    [{ ALL_PROXY: 'http://proxy:3128' }, undefined],
  ])('for %j is %s', (env, proxy) => {
    expect(addressOf(env)).toBe(proxy);
  });

  it('comes from HTTP_PROXY for an http server', () => {
    const env = { HTTPS_PROXY: 'http://one', HTTP_PROXY: 'http://two' };
    expect(addressOf(env, 'http://api.example')).toBe('http://two/');
  });

  it.each([
    'https://localhost:6443',
    'https://127.0.0.1',
    'https://127.1.2.3',
    'https://[::1]:6443',
  ])('is not used for %s', (server) => {
    expect(addressOf({ HTTPS_PROXY: 'http://proxy' }, server)).toBeUndefined();
  });
});

// The expected results are those of `golang.org/x/net/http/httpproxy`.
describe('NO_PROXY', () => {
  const byName = 'https://api.example:6443';
  const byAddress = 'https://10.1.2.3:6443';
  const byAddress6 = 'https://[fd00::1]:6443';

  it.each([
    [byName, '*'],
    [byName, 'other,*'],
    [byName, 'example'],
    [byName, '.example'],
    [byName, '*.example'],
    [byName, ' other , API.example '],
    [byName, 'api.example:6443'],
    [byName, '.example:6443'],
    ['https://api.example', 'api.example:443'],
    ['http://api.example', 'api.example:80'],
    ['https://b\u00fccher.example', 'b\u00fccher.example'],
    ['https://kubernetes.default.svc', '.svc,.cluster.local,10.0.0.0/8'],
    [byAddress, '10.0.0.0/8'],
    [byAddress, '10.1.2.3'],
    [byAddress, '10.1.2.3:6443'],
    [byAddress, '0.0.0.0/0'],
    [byAddress6, 'fd00::/8'],
    [byAddress6, 'fd00::1'],
    [byAddress6, '[fd00::1]:6443'],
  ])('bypasses the proxy for %s if set to %j', (server, list) => {
    expect(
      addressOf({ HTTPS_PROXY: 'p', HTTP_PROXY: 'p', NO_PROXY: list }, server),
    ).toBeUndefined();
    expect(
      addressOf({ HTTPS_PROXY: 'p', HTTP_PROXY: 'p', no_proxy: list }, server),
    ).toBeUndefined();
  });

  it.each([
    [byName, ''],
    [byName, 'other,,'],
    [byName, 'ample'],
    [byName, 'other example'],
    [byName, '.api.example'],
    [byName, '*.api.example'],
    [byName, 'api.example:443'],
    [byName, '10.0.0.0/8'],
    [byAddress, '10'],
    [byAddress, '10.0.0.0/33'],
    [byAddress, '10.1.2.3:443'],
    [byAddress, 'fd00::/8'],
    [byAddress6, '[fd00::1]'],
    [byAddress6, '[fd00::1]:443'],
  ])('does not bypass the proxy for %s if set to %j', (server, list) => {
    expect(addressOf({ HTTPS_PROXY: 'p', NO_PROXY: list }, server)).toBe('http://p/');
  });
});

it('the error message suggests NO_PROXY if a proxy from an environment variable rejects the tunnel', async () => {
  const proxy = await httpProxy({ status: 403 });
  const server = 'https://10.96.0.1';
  const env = { HTTPS_PROXY: `http://127.0.0.1:${proxy.port}`, NO_PROXY: '.svc' };
  const way = proxySettings(environmentProxy(env, server), server);
  const transport = transportTo(undefined, { server, ...way });
  const outcome = await transport.request({ method: 'GET', path: '/version' });
  expect((outcome as { error: Error }).error.message).toMatch(
    /of HTTPS_PROXY: .* 403 No; if 10\.96\.0\.1 needs no proxy, add it to NO_PROXY$/,
  );
});
