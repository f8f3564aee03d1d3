import type { IncomingMessage, Server as HttpServer } from 'node:http';
import type { Server as HttpsServer } from 'node:https';
import { connect } from 'node:net';
import { Duplex } from 'node:stream';
import { WebSocketServer, type WebSocket } from 'ws';

const PATH = /^\/api\/v1\/namespaces\/([^/]+)\/pods\/([^/]+)\/portforward\?ports=(\d+)$/;
const [DATA, ERROR] = [0, 1];
/**
 * The chunk sizes in bytes for splitting data. The sizes are irregular, so that some chunks end inside a WebSocket
 * frame header.
 */
const CHUNK_SIZES = [1, 2, 5, 1, 300, 3, 1_000, 7];

/**
 * Emulates the port forwarding of API server and kubelet, with the protocol `v4.channel.k8s.io`. Local programs act as
 * the Pods. To test reassembly in clients, data is split into small messages, fragments and TCP writes.
 */
export class PortForwarding {
  /** Maps a Pod's port, such as `orders-0:7118`, to a local port. Connections to other ports are refused. */
  readonly ports = new Map<string, number>();
  /** The port-forward requests received so far, with their Authorization headers. */
  readonly requests: { readonly url: string; readonly authorization: string | undefined }[] = [];
  /** Returns the error response for a request, or undefined to forward the request. */
  refuse: (
    request: IncomingMessage,
  ) => { readonly status: number; readonly message: string } | undefined = () => undefined;
  readonly #sockets = new WebSocketServer({
    noServer: true,
    handleProtocols: (offered) => (offered.has('v4.channel.k8s.io') ? 'v4.channel.k8s.io' : false),
  });

  constructor(server: HttpServer | HttpsServer) {
    server.on('upgrade', (request: IncomingMessage, socket: Duplex, head: Buffer) => {
      const { url = '', headers } = request;
      this.requests.push({ url, authorization: headers.authorization });
      const [, , pod = '', port = ''] = PATH.exec(url) ?? [];
      const rejection =
        this.refuse(request) ??
        (pod === '' ? { status: 400, message: url } : undefined) ??
        // Like the API server, reject an Accept header with a specific media type. An upgraded connection has no media
        // type.
        (headers.accept === '*/*' ? undefined : { status: 406, message: 'Not Acceptable' });
      if (rejection) {
        respond(socket, rejection);
        return;
      }
      this.#sockets.handleUpgrade(request, chunkedSocket(socket), head, (client) => {
        this.#sockets.clients.add(client);
        this.#forward(client, `${pod}:${port}`);
      });
    });
  }

  /** The number of open connections. */
  get open(): number {
    return this.#sockets.clients.size;
  }

  /** Ends all connections. */
  cut(): void {
    for (const client of this.#sockets.clients) client.terminate();
  }

  #forward(client: WebSocket, name: string): void {
    const number = Buffer.alloc(2);
    number.writeUInt16LE(Number(name.split(':')[1]));
    // Send an empty message first, to test that clients ignore it. All other messages start with a channel number.
    client.send(Buffer.alloc(0));
    send(client, DATA, number);
    send(client, ERROR, number);
    const port = this.ports.get(name);
    if (port === undefined) {
      send(client, ERROR, Buffer.from(`error forwarding port: ${name}: connection refused`));
      client.close();
      return;
    }
    const pod = connect(port, '127.0.0.1');
    pod.on('data', (bytes: Buffer) => send(client, DATA, bytes));
    pod.on('error', () => client.close());
    pod.on('close', () => client.close());
    client.on('message', (message: Buffer) => pod.write(message.subarray(1)));
    client.on('error', () => pod.destroy());
    client.on('close', () => pod.destroy());
  }
}

/** Sends the bytes in several messages, some of which are fragmented. */
function send(client: WebSocket, channel: number, bytes: Buffer): void {
  for (const [index, piece] of chunksOf(bytes).entries()) {
    const message = Buffer.concat([Buffer.of(channel), piece]);
    const middle = index % 2 === 0 ? message.length : Math.floor(message.length / 2);
    if (middle < message.length) client.send(message.subarray(0, middle), { fin: false });
    client.send(message.subarray(middle < message.length ? middle : 0));
  }
}

function chunksOf(bytes: Buffer): Buffer[] {
  const pieces: Buffer[] = [];
  for (let at = 0; at < bytes.length;) {
    const size = CHUNK_SIZES[pieces.length % CHUNK_SIZES.length] ?? 1;
    pieces.push(bytes.subarray(at, at + size));
    at += size;
  }
  return pieces;
}

/** Wraps a socket so that each write reaches the peer in small chunks. */
function chunkedSocket(socket: Duplex): Duplex {
  const stream = new Duplex({
    allowHalfOpen: false,
    read: () => void socket.resume(),
    write: (bytes: Buffer, _, done) => {
      const pieces = chunksOf(bytes);
      const next = (): void => {
        const piece = pieces.shift();
        if (piece) socket.write(piece, () => setImmediate(next));
        else done();
      };
      next();
    },
    final: (done) => void socket.end(done),
    destroy: (error, done) => {
      socket.destroy();
      done(error);
    },
  });
  socket.on('data', (bytes) => void stream.push(bytes));
  socket.on('end', () => stream.push(null));
  socket.on('error', () => undefined);
  socket.on('close', () => stream.destroy());
  return stream;
}

function respond(socket: Duplex, { status, message }: { status: number; message: string }): void {
  const body = JSON.stringify({ kind: 'Status', status: 'Failure', message, code: status });
  const length = String(Buffer.byteLength(body));
  // The client resets the connection once it has read the rejection.
  socket.on('error', () => undefined);
  socket.end(
    `HTTP/1.1 ${status} No\r\ncontent-type: application/json\r\ncontent-length: ${length}\r\n\r\n${body}`,
  );
}
