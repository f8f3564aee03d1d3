import { createServer } from 'node:http';
import type { Socket } from 'node:net';
import { expect, it } from 'vitest';
import { listen, transportTo } from '../support/local-server.ts';

const GET = { method: 'GET', path: '/x' } as const;

it.each([
  [500, 'closes', 200],
  [503, 'closes', 200],
  [409, 'keeps', 409],
])('the status %i %s the other idle connections', async (status, _, next) => {
  const used = new Set<Socket>();
  const server = createServer(({ socket }, response) => {
    response.writeHead(used.has(socket) ? status : 200).end('{ "kind": "Status" }');
    used.add(socket);
  });
  const transport = transportTo(await listen(server));
  await Promise.all([GET, GET, GET].map((request) => transport.request(request)));
  expect(used.size).toBe(3);
  expect(await transport.request(GET)).toMatchObject({ status });
  expect(await transport.request(GET)).toMatchObject({ status: next });
});
