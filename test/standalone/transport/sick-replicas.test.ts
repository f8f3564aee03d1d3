import { createServer, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { describe, expect, test } from 'vitest';
import { systemClock } from '../../../src/kube/system-clock.ts';
import { listen, transportTo } from '../support/local-server.ts';

const GET = { method: 'GET', path: '/x' } as const;
const RENEWAL = { ...GET, method: 'PUT', lane: 'heartbeats', isCallerManaged: true } as const;

type Respond = (response: ServerResponse) => void;

/** Starts a load balancer. Once `fail()` is called, its old connections, or all of them, reach a sick replica. */
async function balancer() {
  const seen = new Set<Socket>();
  let sick: { sockets: Set<Socket>; respond: Respond } | undefined;
  const server = createServer(({ socket }, response) => {
    seen.add(socket);
    if (sick?.sockets.has(socket)) sick.respond(response);
    else response.end('{}');
  });
  const time = { now: 0 };
  const transport = transportTo(
    await listen(server),
    {},
    { ...systemClock(), now: () => time.now },
  );
  await Promise.all([GET, GET, GET, RENEWAL].map((request) => transport.request(request)));
  const fail = (which: 'old' | 'all', respond: Respond) => {
    sick = { sockets: which === 'all' ? seen : new Set(seen), respond };
  };
  return { transport, time, fail, newConnections: () => seen.size - 4 };
}

describe('a 403', () => {
  const forbid = (message: string) => (response: ServerResponse) =>
    response.writeHead(403).end(JSON.stringify({ kind: 'Status', message }));
  const byRbac = forbid('cannot update resource "leases" in API group "coordination.k8s.io"');

  test('of a starting replica moves the renewals to a new connection', async () => {
    const { transport, fail } = await balancer();
    fail('old', byRbac);
    expect(await transport.request(RENEWAL)).toMatchObject({ status: 403 });
    expect(await transport.request(RENEWAL)).toMatchObject({ kind: 'done' });
  });

  test.each([
    ['for a probe', { ...RENEWAL, method: 'GET' }, byRbac],
    ['for the write of a call', { ...GET, method: 'PUT' }, byRbac],
    ['of a webhook', RENEWAL, forbid('admission webhook "w" denied the request')],
  ] as const)('%s keeps the connection', async (_, request, respond) => {
    const { transport, fail } = await balancer();
    fail('old', respond);
    await transport.request(request);
    expect(await transport.request(request)).toMatchObject({ status: 403 });
  });

  test('of all replicas causes few new connections in 100 s', async () => {
    const { transport, time, fail, newConnections } = await balancer();
    fail('all', byRbac);
    for (; time.now < 100_000; time.now += 1_000) await transport.request(RENEWAL);
    expect(newConnections()).toBeGreaterThan(5);
    expect(newConnections()).toBeLessThan(14);
  });
});

describe('a 429 with Connection: close', () => {
  const reject = (body: string) => (response: ServerResponse) =>
    response.writeHead(429, { 'retry-after': '60', connection: 'close' }).end(body);
  const shuttingDown = reject('The apiserver is shutting down, please try again later.\n');

  test('of a replica that shuts down moves all requests without a wait', async () => {
    const { transport, fail } = await balancer();
    fail('old', shuttingDown);
    expect(await transport.request(GET)).toMatchObject({ kind: 'done' });
    expect(await transport.request(RENEWAL)).toMatchObject({ kind: 'done' });
  });

  test('keeps its Retry-After if a new connection reaches that replica too', async () => {
    const { transport, fail, newConnections } = await balancer();
    fail('all', shuttingDown);
    expect(await transport.request(GET)).toMatchObject({ status: 429, retryAfter: 60_000 });
    expect(newConnections()).toBe(1);
  });

  test('keeps its Retry-After if it has another body', async () => {
    const { transport, fail } = await balancer();
    fail('old', reject('Too many requests, please try again later.\n'));
    expect(await transport.request(GET)).toMatchObject({ status: 429, retryAfter: 60_000 });
  });
});
