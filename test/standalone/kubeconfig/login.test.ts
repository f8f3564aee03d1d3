import { createServer } from 'node:http';
import { describe, expect, it, onTestFinished } from 'vitest';
import { kubeconfigAccess } from '../../../src/kube/config/kubeconfig.ts';
import type { Failure } from '../../../src/kube/outcome.ts';
import { errorOf, needsLogin } from '../../../src/kube/status-error.ts';
import { Transport } from '../../../src/kube/transport/transport.ts';
import { ApiServer } from '../../../src/testing/index.ts';
import { kubeconfigOf } from '../../../harness/cluster/kubeconfig.ts';
import { filesForTest, listen, transportTo } from '../support/local-server.ts';

const LEASES = '/apis/coordination.k8s.io/v1/namespaces/default/leases';
const LIST = { method: 'GET', path: LEASES } as const;

async function failureOf(transport: Transport): Promise<Failure> {
  const outcome = await transport.request(LIST);
  if (outcome.kind === 'done') throw new Error('The request succeeded.');
  return outcome;
}

function expectLoginHint(failure: Failure): void {
  const { message } = errorOf(failure, 'list Leases');
  expect(needsLogin(failure)).toBe(true);
  expect(message).toContain('log in again');
  expect(message).not.toContain('did not respond');
}

describe('an expired login', () => {
  /**
   * Creates a client that authenticates with an exec plugin. The plugin returns tokens that expire after an hour. After
   * the test calls `logOut()`, the plugin fails.
   */
  async function client() {
    const server = await ApiServer.start();
    onTestFinished(() => server.stop());
    const files = filesForTest();
    let now = 0;
    const clock = { now: () => now, wall: () => now, schedule: () => () => undefined };
    const logIn = (token = server.adminToken): void => {
      const expirationTimestamp = new Date(now + 3_600_000).toISOString();
      files.write('login', JSON.stringify({ status: { token, expirationTimestamp } }));
    };
    logIn();
    const script = `echo >>${files.path('runs')}; grep . ${files.path('login')}`;
    const authority = Buffer.from(server.ca).toString('base64');
    const cluster = { server: server.url, 'certificate-authority-data': authority };
    const user = { exec: { command: 'sh', args: ['-c', script], interactiveMode: 'Never' } };
    const kubeconfig = files.write('config', kubeconfigOf(cluster, user));
    const access = await kubeconfigAccess({ kubeconfig, context: undefined }, clock);
    const transport = new Transport(access, clock);
    onTestFinished(() => transport.close());
    return {
      transport,
      logIn,
      logOut: () => files.write('login', ''),
      advance: (seconds: number) => (now += seconds * 1_000),
      runs: () => files.read('runs').length,
    };
  }

  it(
    'reruns a failing exec plugin with backoff (seven times in two minutes), and tells the user to log in again',
    { tags: 'long' },
    async () => {
      const { transport, logOut, advance, runs } = await client();
      logOut();
      advance(3_600);
      for (let second = 0; second < 120; second += 1) {
        expectLoginHint(await failureOf(transport));
        advance(1);
      }
      expect(runs()).toBe(1 + 7);
    },
  );

  it('tells the user to log in again if the API server rejects the token from the exec plugin', async () => {
    const { transport, logIn, advance } = await client();
    advance(3_600);
    logIn('revoked');
    expectLoginHint(await failureOf(transport));
  });

  it('recovers one second after each new login, because a successful request resets the backoff', async () => {
    const { transport, logIn, logOut, advance } = await client();
    for (let hour = 0; hour < 3; hour += 1) {
      logOut();
      advance(3_600);
      await failureOf(transport);
      logIn();
      advance(1);
      expect(await transport.request(LIST)).toMatchObject({ kind: 'done' });
    }
  });

  it('tells the user to log in again if the exec plugin waits for input until the request times out', async () => {
    const transport = transportTo(undefined, { authorization: () => new Promise(() => undefined) });
    const { signal } = new AbortController();
    expectLoginHint((await transport.openWatch(LEASES, {}, 1, signal)) as Failure);
  });

  it('tells the user to log in again if a gateway responds with 401', async () => {
    const gateway = createServer((_, response) => response.writeHead(401).end('who are you?'));
    expectLoginHint(await failureOf(transportTo(await listen(gateway))));
  });

  it('is not reported as the cause if a gateway responds with 502', async () => {
    const gateway = createServer((_, response) => response.writeHead(502).end('bad gateway'));
    expect(needsLogin(await failureOf(transportTo(await listen(gateway))))).toBe(false);
  });
});

it('the error for an HTTP redirect shows the target URL without its password and query string', async () => {
  const location = 'https://jane:secret@sso.example.com/login?state=secret';
  const gateway = createServer((_, response) => response.writeHead(302, { location }).end());
  const transport = transportTo(await listen(gateway));
  const watch = await transport.openWatch(LEASES, {}, 60_000, new AbortController().signal);
  for (const failure of [await failureOf(transport), watch as Failure]) {
    expect(errorOf(failure, 'list Leases').message).toContain(
      'does not follow redirects (HTTP 302, a redirect to https://sso.example.com/login);',
    );
  }
});
