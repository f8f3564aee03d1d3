import http, { createServer, type RequestOptions } from 'node:http';
import type { Socket } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { systemClock } from '../../../src/kube/system-clock.ts';
import { listen, transportTo } from '../support/local-server.ts';

const GET = { method: 'GET', path: '/x' } as const;

/** Starts a server whose first connection responds with `status` from its second request on. */
async function failingFirstConnection(status: number) {
  const seen: Socket[] = [];
  const server = createServer(({ socket }, response) => {
    const isFailing = socket === seen[0];
    seen.push(socket);
    response.writeHead(isFailing ? status : 200).end('{ "kind": "Status" }');
  });
  const transport = transportTo(await listen(server));
  await transport.request(GET);
  return { transport, connections: () => new Set(seen).size };
}

test.each([500, 503])('a connection is replaced after the status %i', async (status) => {
  const { transport } = await failingFirstConnection(status);
  expect(await transport.request(GET)).toMatchObject({ status });
  expect(await transport.request(GET)).toMatchObject({ kind: 'done' });
});

test('a connection is kept after a conflict, but a hedged request opens a new one', async () => {
  const { transport, connections } = await failingFirstConnection(409);
  await transport.request(GET);
  await transport.request(GET);
  expect(connections()).toBe(1);
  expect(await transport.request({ ...GET, needsNewConnection: true })).toMatchObject({
    kind: 'done',
  });
});

test('hedged requests share a connection just after all were dropped', async () => {
  const seen = new Set<Socket>();
  const port = await listen(
    createServer(({ socket }, response) => response.end(`{ "n": ${seen.add(socket).size} }`)),
  );
  const transport = transportTo(port, {}, { ...systemClock(), now: () => 0 });
  await transport.request(GET);
  transport.dropConnections();
  await transport.request({ ...GET, needsNewConnection: true });
  expect(await transport.request({ ...GET, needsNewConnection: true })).toMatchObject({
    body: { n: 2 },
  });
});

test('a renewal never waits for a connection, however many others have no response', async () => {
  const server = createServer(({ url = '' }, response) => {
    if (url.startsWith('/session')) response.end('{}');
  });
  const transport = transportTo(await listen(server));
  const renewal = { method: 'PUT', lane: 'heartbeats', body: {} } as const;
  for (let term = 0; term < 300; term += 1)
    void transport.request({ ...renewal, path: '/term', deadline: 120_000 });
  expect(await transport.request({ ...renewal, path: '/session', deadline: 60_000 })).toMatchObject(
    { kind: 'done' },
  );
});

test('queueSignal cancels the requests that wait for a connection, and no others', async () => {
  const transport = transportTo(await listen(createServer((_, response) => response.end('{}'))));
  const caller = new AbortController();
  const sending = Array.from({ length: 17 }, () =>
    transport.request({ ...GET, queueSignal: caller.signal }),
  );
  caller.abort();
  const outcomes = await Promise.all(sending);
  expect(outcomes.filter(({ kind }) => kind !== 'done')).toMatchObject([{ sent: false }]);
});

test('a 429 is returned at once to a caller that retries by itself', async () => {
  const { transport } = await failingFirstConnection(429);
  const request = { ...GET, deadline: 3_600_000, isCallerManaged: true };
  expect(await transport.request(request)).toMatchObject({ status: 429 });
});

/** Patches `http.request` for the rest of the test. */
function patchRequest(change: (options: RequestOptions) => RequestOptions): void {
  const { request } = http;
  http.request = ((options: RequestOptions) => request(change(options))) as typeof request;
  onTestFinished(() => void (http.request = request));
}

test('a patch of http.request that forces its own agent, as global-agent does, is bypassed', async () => {
  const paths: string[] = [];
  const port = await listen(
    createServer(({ url = '' }, response) => response.end(JSON.stringify({ n: paths.push(url) }))),
  );
  const proxyPort = await listen(createServer((_, response) => response.writeHead(502).end()));
  patchRequest((options) => ({ ...options, port: proxyPort, agent: new http.Agent() }));
  const transport = transportTo(port);
  expect(await transport.request({ ...GET, method: 'POST', body: {} })).toMatchObject({
    body: { n: 1 },
  });
  expect(await transport.request(GET)).toMatchObject({ body: { n: 2 } });
});

test('a patch that keeps the agent, as tracing does, sees the requests', async () => {
  const port = await listen(
    createServer(({ headers }, response) => response.end(JSON.stringify(headers))),
  );
  patchRequest((options) => ({ ...options, headers: { traceparent: 'span' } }));
  expect(await transportTo(port).request(GET)).toMatchObject({ body: { traceparent: 'span' } });
});
