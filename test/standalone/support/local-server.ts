import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import type { AddressInfo, Server, Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { systemClock } from '../../../src/kube/system-clock.ts';
import type { ClusterAccess } from '../../../src/kube/transport/sockets.ts';
import { Transport } from '../../../src/kube/transport/transport.ts';

export type TestFiles = ReturnType<typeof filesForTest>;

/** Creates a temporary directory that is deleted when the test ends. */
export function filesForTest() {
  const directory = mkdtempSync(join(tmpdir(), 'leasehold-test-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = (name = ''): string => join(directory, name);
  return {
    path,
    read: (name: string): string => readFileSync(path(name), 'utf8'),
    /** Writes a file and returns its path. */
    write(name: string, text: string | Buffer): string {
      writeFileSync(path(name), text);
      return path(name);
    },
  };
}

/** Makes the server listen on localhost until the test ends. Resolves with its port. */
export async function listen(server: Server): Promise<number> {
  return (await listening(server)).port;
}

/** Like {@link listen}, but also returns the open connections. */
export async function listening(server: Server) {
  const sockets = new Set<Socket>();
  server.on('connection', (socket) => {
    sockets.add(socket);
    socket.on('error', () => undefined);
    socket.once('close', () => sockets.delete(socket));
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  return { port: (server.address() as AddressInfo).port, sockets };
}

/** Returns connection settings for an HTTP server on localhost. The default is port 1, where nothing listens. */
export function accessTo(port = 1, settings: Partial<ClusterAccess> = {}): ClusterAccess {
  const server = `http://127.0.0.1:${port}`;
  const whole = { server, namespace: 'default', source: 'a test', tls: {} };
  // Copy property descriptors instead of values. Some tests define a setting as a getter in order to change the setting
  // later.
  const changing = Object.getOwnPropertyDescriptors(settings);
  return Object.defineProperties({ ...whole, authorization: () => undefined }, changing);
}

/** Creates a transport that is closed when the test ends. */
export function transportTo(
  port?: number,
  settings?: Partial<ClusterAccess>,
  clock = systemClock(),
): Transport {
  const transport = new Transport(accessTo(port, settings), clock);
  onTestFinished(() => transport.close());
  return transport;
}
