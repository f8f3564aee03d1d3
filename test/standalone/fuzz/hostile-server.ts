import { createServer, type Socket } from 'node:net';
import { listen } from '../support/local-server.ts';

/** Responds to a request by writing arbitrary bytes to the socket. */
type Respond = (socket: Socket, path: string) => void;

/** Starts a server that reads HTTP/1.1 requests and responds with arbitrary bytes. It stops when the test ends. */
export async function hostileServer(respond: Respond = () => undefined) {
  const tcpServer = createServer((socket) => {
    let arrived = '';
    socket.setEncoding('latin1');
    socket.on('data', (text: string) => {
      arrived += text;
      for (let path = take(); path !== undefined; path = take()) server.respond(socket, path);
    });
    const take = (): string | undefined => {
      const end = arrived.indexOf('\r\n\r\n');
      if (end < 0) return undefined;
      const head = arrived.slice(0, end);
      const length = Number(/content-length: (\d+)/i.exec(head)?.[1] ?? 0);
      if (arrived.length < end + 4 + length) return undefined;
      arrived = arrived.slice(end + 4 + length);
      return head.split(' ', 2)[1];
    };
  });
  const server = { respond, port: await listen(tcpServer) };
  return server;
}

/** Returns a complete, well-formed HTTP response. */
export function httpResponse(
  status: number,
  body: string | Buffer,
  headers: string[] = [],
): Buffer {
  const bytes = Buffer.from(body);
  const head = [
    `HTTP/1.1 ${status} Whatever`,
    'Content-Type: application/json',
    `Content-Length: ${bytes.length}`,
    ...headers,
  ];
  return Buffer.concat([Buffer.from(`${head.join('\r\n')}\r\n\r\n`), bytes]);
}

/** The head of a chunked response. */
export const CHUNKED = 'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n';

/** A response that upgrades the protocol. */
export const UPGRADE =
  'HTTP/1.1 101 Switching Protocols\r\nUpgrade: x\r\nConnection: Upgrade\r\n\r\n';

export function chunk(bytes: string | Buffer): Buffer {
  const body = Buffer.from(bytes);
  return Buffer.concat([Buffer.from(`${body.length.toString(16)}\r\n`), body, Buffer.from('\r\n')]);
}

/**
 * Writes `piece` repeatedly, up to `maxBytes`, while the peer keeps reading. Returns a getter for the bytes written so
 * far.
 */
export function flood(socket: Socket, piece: Buffer, maxBytes: number): () => number {
  let sent = 0;
  const pump = (): void => {
    while (!socket.destroyed && sent < maxBytes) {
      sent += piece.length;
      if (!socket.write(piece)) {
        socket.once('drain', pump);
        return;
      }
    }
  };
  pump();
  return () => sent;
}
