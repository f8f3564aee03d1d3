import { describe, expect, it, onTestFinished } from 'vitest';
import { LeaderServer } from '../../../src/sidecar/leader-server.ts';
import { PodGate } from '../../../src/sidecar/pod-gate.ts';
import { sidecarPort } from '../../../src/cli-runtime/port-of.ts';
import { HttpServer } from '../../../src/sidecar/http-server.ts';
import { systemClock } from '../../../src/kube/system-clock.ts';
import { failure } from '../support/diagnostics.ts';

const OWN = {
  LEASEHOLD_POD_UID: 'own',
  LEASEHOLD_POD_IP: '10.1.0.7',
  LEASEHOLD_HOST_IP: '10.0.0.1',
};
const HOST_NETWORK = { ...OWN, LEASEHOLD_POD_IP: '10.0.0.1' };
const SCOPE = 'namespace billing';

/**
 * Starts an HTTP server behind a `PodGate`. The gate rejects requests for the sidecar of another Pod. The server
 * responds with 200 to all other requests.
 */
async function serve(env: NodeJS.ProcessEnv) {
  const time = { now: 0 };
  const log: string[] = [];
  const clock = { ...systemClock(), now: () => time.now };
  const gate = new PodGate(env, SCOPE, { clock, log: (line) => void log.push(line) });
  const handler = { handle: () => ({ status: 200, text: '' }), headers: () => ({}) };
  const server = new HttpServer(handler, gate, systemClock());
  const port = await server.listen(0);
  onTestFinished(() => server.close());

  const statuses = (...requests: string[]): Promise<(number | 'dropped')[]> =>
    Promise.all(
      requests.map((request) => {
        const [method = '', path = ''] = request.split(' ');
        return fetch(`http://127.0.0.1:${port}${path}`, { method }).then(
          ({ status }) => status,
          () => 'dropped' as const,
        );
      }),
    );

  /** Simulates another sidecar that tries to listen on the same port. */
  const collide = async (otherEnv: NodeJS.ProcessEnv, scope: string): Promise<void> => {
    const other = new PodGate(otherEnv, scope);
    const times = { leaseDuration: 15_000, renewDeadline: 10_000, retryPeriod: 2_000 };
    const address = { host: '127.0.0.1', port };
    const listening = new LeaderServer(times).listen(address, other);
    await expect(other.reportingConflict(address, listening)).rejects.toThrow('EADDRINUSE');
  };
  return { time, log, statuses, collide };
}

describe('a request to the sidecar', () => {
  it('is served without a path prefix or with /pods/<own UID>, and rejected with the UID of another Pod', async () => {
    const { statuses } = await serve(OWN);
    expect(await statuses('POST /pods/own/locks/x?wait=0', 'POST /locks/x')).toEqual([200, 200]);
    expect(await statuses('POST /pods/other/locks/x', 'GET /pods//healthz')).toEqual([421, 421]);
  });

  it('with a /pods/<UID> prefix is rejected if the sidecar does not know its own Pod UID', async () => {
    const { statuses } = await serve({});
    expect(await statuses('POST /pods/own/locks/x', 'GET /pods//healthz')).toEqual([421, 421]);
  });

  it('needs the /pods/<UID> prefix if the sidecar uses hostNetwork, except for /healthz', async () => {
    const { statuses } = await serve(HOST_NETWORK);
    expect(await statuses('POST /locks/x', 'GET /leader/x')).toEqual([421, 421]);
    expect(await statuses('POST /pods/own/locks/x', 'GET /healthz')).toEqual([200, 200]);
  });
});

describe('when two sidecars compete for one port, requests that do not name their Pod', () => {
  const REQUESTS = [
    'GET /healthz',
    'GET /leader/x',
    'POST /locks/x',
    'PUT /locks/x/9f86d081884c7d65',
  ];

  it('cannot acquire locks for 6 minutes if the two sidecars use different namespaces', async () => {
    const { time, log, statuses, collide } = await serve(OWN);
    await collide({}, 'namespace other');
    time.now = 359_000;
    expect(await statuses(...REQUESTS)).toEqual(['dropped', 421, 421, 200]);
    expect(await statuses('POST /pods/own/locks/x', 'GET /pods/own/healthz')).toEqual([200, 200]);
    expect(log).toEqual([expect.stringContaining('namespace other')]);
    time.now = 360_000;
    expect(await statuses(...REQUESTS)).toEqual([200, 200, 200, 200]);
  });

  it('can acquire locks but not query /leader, if the two sidecars are in different Pods of one namespace', async () => {
    const { statuses, collide } = await serve({ KUBERNETES_SERVICE_HOST: '', POD_UID: 'own' });
    await collide({ KUBERNETES_SERVICE_HOST: '', POD_UID: 'other' }, SCOPE);
    expect(await statuses(...REQUESTS)).toEqual(['dropped', 421, 200, 200]);
  });

  it('are all served if the same sidecar was started twice', async () => {
    const { statuses, collide } = await serve({});
    await collide({}, SCOPE);
    expect(await statuses(...REQUESTS)).toEqual([200, 200, 200, 200]);
  });
});

it('a sidecar with hostNetwork does not start without the UID of its Pod', () => {
  expect(() => new PodGate({ ...HOST_NETWORK, LEASEHOLD_POD_UID: '' }, SCOPE)).toThrow(
    failure('CONFIGURATION', 'metadata.uid'),
  );
});

it('--port overrides LEASEHOLD_SIDECAR_PORT, and a tcp:// value that Kubernetes injects for a Service is ignored', () => {
  const env = { LEASEHOLD_SIDECAR_PORT: '7200' };
  expect(sidecarPort('0', env)).toBe(0);
  expect(sidecarPort(undefined, env)).toBe(7200);
  expect(sidecarPort(undefined, { LEASEHOLD_SIDECAR_PORT: 'tcp://10.96.0.9:80' })).toBe(7117);
  expect(() => sidecarPort(undefined, { LEASEHOLD_SIDECAR_PORT: 'x' })).toThrow('must be a number');
});
