import { once } from 'node:events';
import {
  createServer as createHttpServer,
  type IncomingMessage,
  type Server as HttpServer,
} from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import { connect, createServer, type Server, type Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { KeyPair } from '../../../harness/cluster/certificates.ts';
import { listening } from './local-server.ts';

/** A local proxy that stops when the test ends. It routes every hostname and address to localhost. */
export interface LocalProxy {
  readonly port: number;
  /** The targets that clients requested, such as `api.example:6443`. */
  readonly targets: string[];
  /** The credentials that clients sent. */
  readonly credentials: string[];
  /** Closes all tunnels. */
  cut(): void;
}

/**
 * Starts a proxy that handles `CONNECT`.
 *
 * @param options.certificate - makes it an HTTPS proxy
 * @param options.status - the response status, or `none` to never respond
 */
export async function httpProxy({
  certificate,
  status = 200,
}: { certificate?: KeyPair; status?: number | 'none' } = {}): Promise<LocalProxy> {
  const server: HttpServer = certificate
    ? createHttpsServer({ cert: certificate.certificate, key: certificate.key })
    : createHttpServer();
  return started(server, (proxy) => {
    server.on('connect', ({ url = '', headers }: IncomingMessage, client: Duplex) => {
      proxy.targets.push(url);
      proxy.credentials.push(headers['proxy-authorization'] ?? '');
      if (status === 'none') return;
      if (status !== 200) {
        client.end(`HTTP/1.1 ${status} No\r\n\r\n`);
        return;
      }
      client.write('HTTP/1.1 200 OK\r\n\r\n');
      join(client, Number(url.split(':').at(-1)));
    });
  });
}

/** Starts a SOCKS 5 proxy that accepts clients with or without a password. */
export async function socksProxy(): Promise<LocalProxy> {
  const server = createServer();
  return started(server, (proxy) => {
    server.on('connection', (client) => void serveSocks(client, proxy).catch(() => undefined));
  });
}

async function serveSocks(client: Socket, proxy: LocalProxy): Promise<void> {
  const next = async (): Promise<Buffer> => ((await once(client, 'data')) as [Buffer])[0];
  const methods = (await next()).subarray(2);
  const hasPassword = methods.includes(2);
  client.write(Buffer.from([5, hasPassword ? 2 : 0]));
  if (hasPassword) {
    const given = await next();
    const password = 2 + given.readUInt8(1);
    proxy.credentials.push(
      `${given.toString('utf8', 2, password)}:${given.toString('utf8', password + 1)}`,
    );
    client.write(Buffer.from([1, 0]));
  }
  const request = await next();
  const end = request.length - 2;
  const address = request.subarray(4, end);
  // SOCKS address type 3 is a hostname. Otherwise the address is the 4 bytes of an IPv4 address.
  const host = request.readUInt8(3) === 3 ? address.toString('utf8', 1) : [...address].join('.');
  const port = request.readUInt16BE(end);
  proxy.targets.push(`${host}:${port}`);
  client.write(Buffer.from([5, 0, 0, 1, 0, 0, 0, 0, 0, 0]));
  join(client, port);
}

function join(client: Duplex, port: number): void {
  const server = connect(port, '127.0.0.1');
  client.pipe(server).pipe(client);
  client.on('error', () => undefined);
  client.on('close', () => server.destroy());
  server.on('error', () => client.destroy());
}

async function started(server: Server, serve: (proxy: LocalProxy) => void): Promise<LocalProxy> {
  const { port, sockets } = await listening(server);
  const cut = (): void => sockets.forEach((socket) => socket.destroy());
  const proxy: LocalProxy = { port, targets: [], credentials: [], cut };
  serve(proxy);
  return proxy;
}
