import { createSecureServer } from 'node:http2';
import { Agent, type AgentOptions } from 'node:https';
import { expect, it } from 'vitest';
import { impersonation } from '../../../src/kube/config/kubeconfig.ts';
import { createServingCertificate } from '../../../src/util/certificates.ts';
import { listen, transportTo } from '../support/local-server.ts';
import { openWatch } from '../support/named-server.ts';

/**
 * The transport gives a dedicated connection to only a limited number of watches. This count exceeds that limit, so
 * that some watches use HTTP/2.
 */
const WATCHES = 17;

it.each([
  ['directly', {}],
  ['through a proxy agent', { agent: (options: AgentOptions) => new Agent(options) }],
])('sends impersonated names as UTF-8 in requests and watches, %s', async (_, route) => {
  const { ca, certificate: cert, key } = createServingCertificate(Date.now(), 'kube-apiserver');
  const received = new Set<string>();
  const server = createSecureServer({ cert, key, allowHTTP1: true }, (request, response) => {
    const names = ['user', 'group', 'uid', 'extra-team'].map((header) =>
      Buffer.from(String(request.headers[`impersonate-${header}`]), 'latin1').toString(),
    );
    received.add(`HTTP/${request.httpVersion} ${request.method} ${names.join(' ')}`);
    if (request.url.includes('watch')) response.write('\n');
    else response.end('{}');
  });
  const user = {
    as: 'josé',
    'as-groups': ['Łódź'],
    'as-uid': 'ü',
    'as-user-extra': { team: ['東京'] },
  };
  const transport = transportTo(undefined, {
    server: `https://127.0.0.1:${await listen(server)}`,
    tls: { ca },
    headers: impersonation(user),
    ...route,
  });
  await transport.request({ method: 'GET', path: '/leases' });
  for (const name of ['ascii', 'é'])
    await transport.request({ method: 'PUT', path: '/leases', body: { name } });
  for (let count = 0; count < WATCHES; count += 1) await openWatch(transport);
  expect([...received]).toEqual(
    ['HTTP/1.1 GET', 'HTTP/1.1 PUT', 'HTTP/2.0 GET'].map((kind) => `${kind} josé Łódź ü 東京`),
  );
});
