import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { beforeEach, expect, test } from 'vitest';
import type { ConnectionEnd } from '../../../src/sidecar/connection.ts';
import { HttpServer, type Handler } from '../../../src/sidecar/http-server.ts';
import { PodGate } from '../../../src/sidecar/pod-gate.ts';
import { systemClock } from '../../../src/kube/system-clock.ts';

const HEALTH = 'GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n';

let server: HttpServer;
let client: Socket;
/** The sidecar's side of the connection. */
let accepted: Socket;
let ended: PromiseWithResolvers<ConnectionEnd>;

beforeEach(async () => {
  ended = Promise.withResolvers();
  const handler: Handler = {
    headers: () => ({ 'leasehold-ttl': '15' }),
    handle: ({ values }, { dedicate }) => {
      const { port } = values as { port?: number };
      if (port !== undefined) dedicate?.(port, ended.resolve);
      return { status: 200, text: '' };
    },
  };
  const onRequest = (message: unknown): void => {
    accepted = (message as { socket: Socket }).socket;
  };
  subscribe('http.server.request.start', onRequest);
  server = new HttpServer(handler, new PodGate({}, 'test'), systemClock());
  client = connect(await server.listen(0), '127.0.0.1');
  await once(client, 'connect');
  return async () => {
    unsubscribe('http.server.request.start', onRequest);
    client.destroy();
    await server.close();
  };
});

async function send(text: string): Promise<string> {
  client.write(text);
  return String(await once(client, 'data'));
}

function registration(port = client.localPort, headers = ''): string {
  return `POST /processes/p?port=${String(port)} HTTP/1.1\r\nHost: localhost\r\n${headers}Content-Length: 0\r\n\r\n`;
}

test("a process connection has no idle timeout, and reports the peer's FIN", async () => {
  expect(await send(registration())).toContain('200 OK');
  expect(accepted.timeout).toBe(0);
  client.destroy();
  expect(await ended.promise).toBe('fin');
});

test.each<[string, () => unknown]>([
  ['a reset', () => client.resetAndDestroy()],
  ['a FIN after data', () => client.end('\r\n')],
  ['a FIN after another request', () => client.end(HEALTH)],
  ["a FIN after the sidecar's FIN", () => accepted.end()],
  ['a timeout', () => accepted.emit('timeout')],
  ["the sidecar's shutdown", () => server.close()],
])('%s does not count as the end of the process', async (_, act) => {
  expect(await send(registration())).toContain('200 OK');
  await act();
  expect(await ended.promise).toBe('doubt');
});

test('a process cannot register from another port than it states', async () => {
  expect(await send(registration(1))).toMatch(/400 Bad.*without a proxy/s);
});

test('a process cannot register on a reused connection', async () => {
  await send(HEALTH);
  expect(await send(registration())).toMatch(/400 Bad.*first and only request/s);
});

test('a process cannot register with Connection: close', async () => {
  const request = registration(undefined, 'Connection: close\r\n');
  expect(await send(request)).toMatch(/400 Bad.*that stays open/s);
});

test.each([HEALTH, HEALTH.replace('healthz', 'missing'), 'not HTTP\r\n\r\n'])(
  'the response to %j states the TTL',
  async (request) => {
    expect(await send(request)).toContain('leasehold-ttl: 15\r\n');
  },
);
