import { createServer, type ServerResponse } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import { createServer as createTcpServer, type Socket } from 'node:net';
import { expect, it } from 'vitest';
import { createServingCertificate } from '../../../src/util/certificates.ts';
import { LeaseholdError } from '../../../src/util/errors.ts';
import { MAX_SOCKETS } from '../../../src/kube/transport/sockets.ts';
import { errorOf } from '../../../src/kube/status-error.ts';
import { listen, transportTo } from '../support/local-server.ts';

const FROZEN_CLOCK = { now: () => 0, wall: () => 0, schedule: () => () => undefined };

it(
  'does not send a request that has spent most of its timeout waiting for a free socket',
  { tags: 'long' },
  async () => {
    const responses: ServerResponse[] = [];
    const arrived = Promise.withResolvers<undefined>();
    const server = createServer((_, response) => {
      responses.push(response);
      if (responses.length === MAX_SOCKETS.requests) arrived.resolve(undefined);
    });
    let now = 0;
    const clock = { now: () => now, wall: () => now, schedule: () => () => undefined };
    const transport = transportTo(await listen(server), {}, clock);
    const post = (deadline: number) =>
      transport.request({ method: 'POST', path: '/leases', body: {}, deadline });
    const early = Array.from({ length: MAX_SOCKETS.requests }, () => post(10_000));
    await arrived.promise;
    const late = [post(2_000), transport.request({ method: 'GET', path: '/x', deadline: 2_000 })];
    now = 1_500;
    for (const response of responses) response.writeHead(201).end('{}');
    for (const one of late) expect(await one).toMatchObject({ kind: 'unknown', sent: false });
    expect((await Promise.all(early)).every(({ kind }) => kind === 'done')).toBe(true);
    expect(responses).toHaveLength(MAX_SOCKETS.requests);
  },
);

it(
  'a request with waitsWhile outlasts its timeout in the queue, and is sent only if it is still wanted',
  { tags: 'long' },
  async () => {
    const paths: string[] = [];
    let now = 0;
    const server = createServer(({ url = '' }, response) => {
      paths.push(url.replace(/\?.*/, ''));
      now = 60_000;
      response.writeHead(201).end('{}');
    });
    const transport = transportTo(await listen(server), {}, { ...FROZEN_CLOCK, now: () => now });
    const post = (path: string, waitsWhile = () => true) =>
      transport.request({ method: 'POST', path, body: {}, waitsWhile });
    const early = Array.from({ length: MAX_SOCKETS.requests }, () => post('/early'));
    const [wanted, dropped] = await Promise.all([
      post('/wanted'),
      post('/dropped', () => now === 0),
      ...early,
    ]);
    expect([wanted, dropped]).toMatchObject([{ kind: 'done' }, { kind: 'unknown', sent: false }]);
    expect(new Set(paths)).toEqual(new Set(['/early', '/wanted']));
  },
);

it('an abort ends the wait for credentials, and the request counts as unsent', async () => {
  // The credentials never arrive, as with an exec plugin that waits for user input.
  const authorization = () => new Promise<never>(() => undefined);
  const transport = transportTo(undefined, { authorization }, FROZEN_CLOCK);
  const giveUp = new AbortController();
  const { signal } = giveUp;
  const response = transport.request({ method: 'PUT', path: '/leases/x', body: {}, signal });
  setImmediate(() => giveUp.abort());
  expect(await response).toMatchObject({ kind: 'unknown', sent: false });
});

it.each([
  ['a line break', 'Bearer one\ntwo', {}],
  ['a character outside Latin-1', undefined, { 'impersonate-user': '\u0141ukasz' }],
])('does not send a request whose header contains %s', async (_, authorization, headers) => {
  const transport = transportTo(undefined, { headers, authorization: () => authorization });
  const outcome = await transport.request({ method: 'PUT', path: '/leases/x' });
  expect(outcome).toMatchObject({ kind: 'unknown', sent: false });
});

it('does not send a request if the client certificate is invalid', async () => {
  const transport = transportTo(undefined, {
    server: 'https://127.0.0.1:1',
    tls: { cert: 'half of a file' },
  });
  const outcome = await transport.request({ method: 'PUT', path: '/leases/x' });
  expect(outcome).toMatchObject({ kind: 'unknown', sent: false });
  const watch = transport.openWatch('/leases', {}, 1_000, new AbortController().signal);
  expect(await watch).toMatchObject({ kind: 'unknown' });
});

it('refreshes the impersonation headers together with the credentials', async () => {
  const received: unknown[] = [];
  const server = createServer(({ headers }, response) => {
    received.push([headers.authorization, headers['impersonate-user']]);
    if (received.length > 1) response.end('{}');
    else response.writeHead(401).end('{ "kind": "Status", "code": 401 }');
  });
  let user = 'jane';
  const transport = transportTo(await listen(server), {
    get headers() {
      return { 'impersonate-user': user };
    },
    authorization(refused) {
      if (refused) user = 'joe';
      return `for ${user}`;
    },
  });
  await transport.request({ method: 'GET', path: '/version' });
  expect(received).toEqual([
    ['for jane', 'jane'],
    ['for joe', 'joe'],
  ]);
});

it('reports a failing exec plugin as a credential error, not as an unreachable API server', () => {
  const error = new LeaseholdError('CONFIGURATION', 'exec plugin aws: failed with exit code 1');
  const outcome = { kind: 'unknown', sent: false, error, retryAfter: undefined } as const;
  expect(errorOf(outcome, 'create Lease x').message).toBe(
    'cannot create Lease x: exec plugin aws: failed with exit code 1',
  );
});

it('after a reused connection is reset, retries a read once but never retries a write', async () => {
  const requests: string[] = [];
  const server = createServer((request, response) => {
    requests.push(request.method ?? '');
    // Reset each connection on its second request. This simulates a race: the server closes an idle keep-alive
    // connection just as the client reuses that connection.
    if (requests.length % 2 === 0) request.socket.destroy();
    else response.writeHead(200).end('{}');
  });
  const transport = transportTo(await listen(server), {}, FROZEN_CLOCK);
  const send = (method: 'GET' | 'POST') =>
    transport.request({ method, path: '/leases', ...(method === 'POST' ? { body: {} } : {}) });
  expect(await send('GET')).toMatchObject({ kind: 'done' });
  expect(await send('POST')).toMatchObject({ kind: 'unknown', sent: true });
  expect(requests).toEqual(['GET', 'POST']);
  expect(await send('GET')).toMatchObject({ kind: 'done' });
  expect(await send('GET')).toMatchObject({ kind: 'done' });
  expect(requests).toEqual(['GET', 'POST', 'GET', 'GET', 'GET']);
});

it('after a 401 from a gateway, retries a read with new credentials but not a write', async () => {
  const requests: string[] = [];
  const server = createServer(({ method = '', headers: { authorization = '' } }, response) => {
    requests.push(`${method} ${authorization}`);
    const isKnown = authorization === 'new';
    response.writeHead(isKnown ? 200 : 401).end(isKnown ? '{}' : 'who are you?');
  });
  const transport = transportTo(await listen(server), {
    authorization: (refused) => (refused ? 'new' : 'old'),
  });
  const write = { method: 'POST', path: '/leases', body: {} } as const;
  expect(await transport.request(write)).toMatchObject({ kind: 'unknown', status: 401 });
  const read = await transport.request({ method: 'GET', path: '/leases' });
  expect(read).toMatchObject({ kind: 'done' });
  expect(requests).toEqual(['POST old', 'GET old', 'GET new']);
});

it('a read succeeds even if all idle connections are dead', async () => {
  const responses: ServerResponse[] = [];
  const isFull = Promise.withResolvers<undefined>();
  const cut = new Set<Socket>();
  const server = createServer(({ socket }, response) => {
    if (cut.has(socket)) {
      socket.destroy();
      return;
    }
    responses.push(response);
    if (responses.length >= 3) isFull.resolve(undefined);
    if (responses.length > 3) response.writeHead(200).end('{}');
  });
  const transport = transportTo(await listen(server), {}, FROZEN_CLOCK);
  const read = () => transport.request({ method: 'GET', path: '/leases' });
  const reads = [read(), read(), read()];
  await isFull.promise;
  for (const response of responses) {
    if (response.socket) cut.add(response.socket);
    response.writeHead(200).end('{}');
  }
  await Promise.all(reads);
  expect(cut.size).toBe(3);
  expect(await read()).toMatchObject({ kind: 'done' });
});

it('keeps the path prefix of the server URL, as Rancher requires', async () => {
  const asked: (string | undefined)[] = [];
  const server = createServer(({ url }, response) => {
    asked.push(url?.replace(/timeout=\d+ms/, 'timeout'));
    response.writeHead(200).end('{}');
  });
  const transport = transportTo(undefined, {
    server: `http://127.0.0.1:${await listen(server)}/k8s/clusters/c-abc/`,
  });
  await transport.request({ method: 'GET', path: '/leases' });
  await transport.openWatch('/leases', { watch: 'true' }, 1_000, new AbortController().signal);
  expect(asked).toEqual([
    '/k8s/clusters/c-abc/leases?timeout',
    '/k8s/clusters/c-abc/leases?watch=true',
  ]);
});

it('reports the warnings of the API server, for requests and watches', async () => {
  const server = createServer((_, response) => {
    response.setHeader('warning', [
      '299 - "v1beta1 Lease is deprecated"',
      Buffer.from(
        '299 - "says \\"no\\", by C:\\\\ and ü" "Mon, 21 Dec 2026 06:00:00 GMT"',
      ).toString('latin1'),
    ]);
    // Send the body as a Buffer. With a string body, Node would also encode the headers as UTF-8. That encoding would
    // corrupt the non-ASCII warning.
    response.end(Buffer.from('{}'));
  });
  const transport = transportTo(await listen(server), {}, FROZEN_CLOCK);
  const warnings: string[] = [];
  transport.onWarning = (text) => warnings.push(text);
  const both = ['v1beta1 Lease is deprecated', 'says "no", by C:\\ and ü'];
  await transport.request({ method: 'GET', path: '/leases' });
  expect(warnings).toEqual(both);
  await transport.openWatch('/leases', {}, 10_000, new AbortController().signal);
  expect(warnings).toEqual([...both, ...both]);
});

it('reports a write as unsent if the TLS handshake does not finish before the deadline', async () => {
  const port = await listen(createTcpServer());
  const transport = transportTo(undefined, {
    server: `https://127.0.0.1:${port}`,
    tls: { rejectUnauthorized: false },
  });
  const outcome = await transport.request({ method: 'PUT', path: '/x', body: {}, deadline: 300 });
  expect(outcome).toMatchObject({ kind: 'unknown', sent: false });
});

it('reports a write as sent if a new TLS connection is reset after the handshake', async () => {
  const { ca, certificate, key } = createServingCertificate(Date.now(), 'test');
  const server = createHttpsServer({ cert: certificate, key }, ({ socket }) => socket.destroy());
  const transport = transportTo(undefined, {
    server: `https://127.0.0.1:${await listen(server)}`,
    tls: { ca },
  });
  const outcome = await transport.request({ method: 'PUT', path: '/x', body: {} });
  expect(outcome).toMatchObject({ kind: 'unknown', sent: true });
});

it('a request in flight survives repeated changes of the TLS settings', async () => {
  const slow = Promise.withResolvers<ServerResponse>();
  const server = createServer(({ method }, response) => {
    if (method === 'PUT') slow.resolve(response);
    else response.end('{}');
  });
  let tls = {};
  const transport = transportTo(await listen(server), {
    get tls() {
      return tls;
    },
  });
  const write = transport.request({ method: 'PUT', path: '/x', body: {} });
  const response = await slow.promise;
  for (let change = 0; change < 3; change += 1) {
    tls = {};
    await transport.request({ method: 'GET', path: '/x' });
  }
  response.end('{}');
  expect(await write).toMatchObject({ kind: 'done' });
});
