import type { AddressInfo, OnReadOpts, Socket } from 'node:net';
import type { ConnectionOptions, Server, TLSSocket } from 'node:tls';
import { networkInterfaces } from 'node:os';
import type { Duplex } from 'node:stream';
import { StringDecoder } from 'node:string_decoder';
import { builtins } from '../../util/builtins.ts';
import { afterReads } from '../../util/soon.ts';
import { createServingCertificate } from '../../util/certificates.ts';
import { formatAddress, parseAddress } from './address.ts';
import type { Channel, ChannelListener, Endpoint, Listening, Network } from './network.ts';

const CONNECT_MS = 3_000;
const KEEP_ALIVE_MS = 5_000;
const SEE_MESHES = 'see docs/guides/lock-server.md#networks-and-service-meshes';
/** The maximum size of a TLS record. */
const READ_BUFFER_BYTES = 16_384;

export interface ListenOptions {
  /** 0 selects any free port. */
  readonly port: number;
  /** The address to publish to clients. The default is an address of this machine and the listening port. */
  readonly advertise?: ReturnType<typeof parseAddress>;
  /** The address to bind to; all interfaces by default. */
  readonly host?: string | undefined;
  /** The limit of open sockets, including those in their TLS handshake; none by default. */
  readonly maxSockets?: number;
}

/**
 * Connects clients and servers over TLS. A server generates its certificate at startup and publishes its SHA-256 hash.
 * Clients pin that certificate, so there is nothing to install or to renew.
 */
export function tlsNetwork(options: ListenOptions = { port: 0 }): Network {
  return {
    dial: (endpoint, listener) => dial(endpoint, listener),
    listen: (accept) => listen(accept, options),
  };
}

/**
 * The read buffer of all outgoing connections. The connections can share one buffer, because each chunk is consumed
 * synchronously. Sharing avoids an allocation and the stream overhead for each chunk.
 */
const readBuffer = Buffer.allocUnsafeSlow(READ_BUFFER_BYTES);

/** @param through - an existing connection to the server, such as a port-forward */
export function dial(
  { address, key }: Endpoint,
  listener: ChannelListener,
  through?: Duplex,
): Channel {
  const { host = '', port = 0 } = parseAddress(address) ?? {};
  const decoder = new StringDecoder('utf8');
  const options: ConnectionOptions & { readonly onread: OnReadOpts } = {
    host,
    port,
    socket: through,
    minVersion: 'TLSv1.3',
    // No CA is needed: the certificate is compared with the pinned hash below, before anything is sent. The empty `ca`
    // keeps Node from loading its default CAs, which take 2 MB of memory.
    rejectUnauthorized: false,
    ca: [],
    onread: {
      buffer: readBuffer,
      callback: (bytes) => {
        listener.received(decoder.write(readBuffer.subarray(0, bytes)));
        return true;
      },
    },
  };
  const socket = builtins.tls.connect(options);
  // Fallback for runtimes that do not support `onread`.
  socket.on('data', (bytes: Buffer) => listener.received(decoder.write(bytes)));
  const timeoutMessage = `no response, perhaps because a NetworkPolicy blocks the connection: ${SEE_MESHES}`;
  const timer = setTimeout(() => socket.destroy(new Error(timeoutMessage)), CONNECT_MS);
  let isHandshaking = false;
  socket.once('connect', () => (isHandshaking = true));
  socket.once('secureConnect', () => {
    isHandshaking = false;
    clearTimeout(timer);
    if (keyOf(socket.getPeerX509Certificate()?.raw) === key) listener.opened?.();
    else
      socket.destroy(
        new Error(
          `unexpected certificate, from another server at that address or from a service mesh: ${SEE_MESHES}`,
        ),
      );
  });
  socket.once('close', () => clearTimeout(timer));
  const channel = channelOf(socket, (reason) => {
    const hasSpecificReason = !isHandshaking || reason === timeoutMessage;
    listener.closed(
      hasSpecificReason
        ? reason
        : `closed during the TLS handshake, by another program at that port (check --advertise) or by a service mesh: ${SEE_MESHES}`,
    );
  });
  return Object.assign(channel, { write: (text: string) => writeBatched(socket, text) });
}

/**
 * Writes `text` to a client's socket, and batches the writes of a busy client. If `text` contains several messages,
 * more will probably follow soon. The socket is then corked until the pending reads are handled, so that one write
 * sends all messages.
 *
 * Servers must not use this function. A server must write immediately after checking that it owns the partition.
 */
function writeBatched(socket: TLSSocket, text: string): void {
  if (socket.writableCorked === 0 && text.indexOf('\n') < text.length - 1) {
    socket.cork();
    afterReads(() => socket.uncork());
  }
  socket.write(text);
}

async function listen(
  accept: (channel: Channel) => ChannelListener,
  { port, host, advertise, maxSockets = Infinity }: ListenOptions,
): Promise<Listening> {
  const { certificate, key } = createServingCertificate(Date.now(), 'leasehold-server');
  const server = builtins.tls.createServer(
    { cert: certificate, key, minVersion: 'TLSv1.3', handshakeTimeout: CONNECT_MS, noDelay: true },
    (socket) => {
      // The callback below can safely refer to `listener`. The socket emits no event until this function has returned,
      // and `listener` is assigned by then.
      const listener: ChannelListener = accept(
        channelOf(socket, (reason) => listener.closed(reason)),
      );
      socket.setEncoding('utf8');
      socket.on('data', (text) => listener.received(String(text)));
    },
  );
  limitSockets(server, maxSockets);
  // A failed handshake is the client's problem, not an error of the server.
  server.on('tlsClientError', (_, socket) => socket.destroy());
  await new Promise<void>((resolve, reject) => {
    // Keep this listener after startup. It also swallows later accept errors, such as too many open files, which would
    // otherwise crash the server.
    server.on('error', reject);
    server.listen({ port, host }, resolve);
  });
  const { port: used } = server.address() as AddressInfo;
  return {
    address: formatAddress({
      host: advertise?.host ?? host ?? ownAddress(),
      port: advertise?.port ?? used,
    }),
    key: keyOf(new builtins.crypto.X509Certificate(certificate).raw) ?? '',
    close: () => void server.close(),
  };
}

/**
 * Limits open sockets to `max`. The limit includes sockets in their TLS handshake, because they use memory too. Above
 * the limit, the oldest socket that is still in its handshake is closed. Node's `maxConnections` would drop the newest
 * socket instead, so idle sockets could keep all clients from connecting.
 */
function limitSockets(server: Server, max: number): void {
  let open = 0;
  /**
   * Sockets in their TLS handshake, keyed by local and remote address. Node has no other public way to match a TLS
   * socket to its TCP socket.
   */
  const handshakes = new Map<string, Socket>();
  const idOf = ({ localAddress, remoteAddress, remotePort }: Socket): string =>
    [localAddress, remoteAddress, remotePort].join(' ');
  server.on('secureConnection', (socket) => handshakes.delete(idOf(socket)));
  server.on('connection', (socket: Socket) => {
    const id = idOf(socket);
    open += 1;
    handshakes.set(id, socket);
    socket.once('close', () => {
      open -= 1;
      if (handshakes.get(id) === socket) handshakes.delete(id);
    });
    const [oldest] = handshakes;
    if (open <= max || !oldest) return;
    handshakes.delete(oldest[0]);
    oldest[1].destroy();
  });
}

function channelOf(socket: TLSSocket, closed: (reason: string) => void): Channel {
  let reason = 'the peer closed the connection';
  socket.setNoDelay(true);
  socket.setKeepAlive(true, KEEP_ALIVE_MS);
  socket.on('error', (error: Error) => (reason = error.message));
  socket.once('close', () => closed(reason));
  return {
    write: (text) => void socket.write(text),
    get backlog() {
      return socket.writableLength;
    },
    pause: () => void socket.pause(),
    resume: () => void socket.resume(),
    end: () => {
      socket.end();
      // Destroy the socket after a timeout, because the peer may never close its half of the connection.
      const timer = setTimeout(() => socket.destroy(), CONNECT_MS);
      socket.once('close', () => clearTimeout(timer));
    },
    destroy: () => void socket.destroy(),
  };
}

function keyOf(certificate: Buffer | undefined): string | undefined {
  return (
    certificate && builtins.crypto.createHash('sha256').update(certificate).digest('base64url')
  );
}

/** Returns the first non-loopback IP address of this machine, preferring IPv4. Falls back to `127.0.0.1`. */
function ownAddress(): string {
  const all = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
  const found =
    all.find(({ internal, family }) => !internal && family === 'IPv4') ??
    all.find(({ internal, address }) => !internal && !address.startsWith('fe80'));
  return found?.address ?? '127.0.0.1';
}
