import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { CLEAR, FaultProxy } from '../../../../harness/cluster/fault-proxy.ts';

let server: Server;
let proxy: FaultProxy;
const sockets: Socket[] = [];

beforeEach(async () => {
  server = createServer({ allowHalfOpen: true }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  proxy = await FaultProxy.start([(server.address() as AddressInfo).port]);
});

afterEach(async () => {
  proxy.close();
  for (const socket of sockets.splice(0)) socket.destroy();
  server.close();
  await once(server, 'close');
});

/** Opens a connection through the proxy, and returns the client's and the server's socket. */
async function link(): Promise<{ client: Socket; served: Socket }> {
  const accepted = once(server, 'connection') as Promise<[Socket]>;
  const client = connect({ port: proxy.port, host: '127.0.0.1' });
  const [served] = await accepted;
  for (const socket of [client, served]) socket.on('error', () => undefined);
  sockets.push(client, served);
  return { client, served };
}

/**
 * Waits for the socket's `close` event. Unlike `events.once`, this function does not reject when the connection is
 * reset.
 */
function closeOf(socket: Socket): Promise<unknown> {
  return new Promise((resolve) => socket.once('close', resolve));
}

async function received(socket: Socket, text: string): Promise<void> {
  let so = '';
  for await (const bytes of socket.iterator({ destroyOnReturn: false })) {
    so += String(bytes);
    if (so === text) return;
  }
  throw new Error(`the connection ended after ${so}`);
}

// This test must run first, because it counts the open sockets.
test('the fault proxy leaks no socket when it resets a connection that is shutting down', async () => {
  const open = (): number =>
    process.getActiveResourcesInfo().filter((resource) => resource === 'TCPSocketWrap').length;
  const before = open();
  const { client } = await link();
  proxy.set({ ...CLEAR, blocked: true }, CLEAR);
  client.end('last words');
  // Open a second connection to synchronize with the proxy. When the proxy accepts this connection, it has already seen
  // the end of the first connection.
  await link();
  proxy.heal();
  proxy.reset();
  for (const socket of sockets) socket.destroy();
  await vi.waitFor(() => expect(open()).toBeLessThanOrEqual(before), 30_000);
});

test('when throttling ends, the fault proxy delivers the delayed bytes and stops delaying new bytes', async () => {
  const { client, served } = await link();
  const narrow = { ...CLEAR, bytesPerSecond: 0.000_1 };
  proxy.set(narrow, narrow);
  client.write('narrow');
  client.write(' pipe');
  proxy.heal();
  await received(served, 'narrow pipe');
  proxy.set({ ...CLEAR, latency: 1 }, CLEAR);
  client.write('late');
  await received(served, 'late');
});

test('the fault proxy delivers buffered bytes even after the sender has closed the connection', async () => {
  const { client, served } = await link();
  proxy.set({ ...CLEAR, blocked: true }, CLEAR);
  client.write('write');
  client.destroy();
  await once(client, 'close');
  proxy.heal();
  await received(served, 'write');
});

test('after strand(), existing connections carry no data and new connections work', async () => {
  const old = await link();
  proxy.strand();
  const closed = closeOf(old.served);
  old.served.resume();
  old.client.write('nobody hears this');
  const fresh = await link();
  fresh.client.write('this arrives');
  await received(fresh.served, 'this arrives');
  expect(old.served.bytesRead).toBe(0);
  proxy.heal();
  await closed;
});
