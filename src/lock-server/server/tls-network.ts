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
const SEE_MESHES = 'see docs/lock-server.md#networks-and-service-meshes';
/** The largest record of TLS. */
const ARRIVING_BYTES = 16_384;

export interface ListenOptions {
  /** Any free one if 0. */
  readonly port: number;
  /** Where clients find it: by default at an address of this machine, and at the port where it listens. */
  readonly advertise?: ReturnType<typeof parseAddress>;
  /** The only address at which it listens; all of this machine by default. */
  readonly host?: string | undefined;
  /** The limit of open sockets, including those in their TLS handshake; none by default. */
  readonly maxSockets?: number;
}

/**
 * Connects clients and servers by TLS. A server makes its certificate when it starts, and publishes the SHA-256 of it. Clients
 * accept that certificate and no other, so there is nothing to install or to renew.
 */
export function tlsNetwork(options: ListenOptions = { port: 0 }): Network {
  return {
    dial: (endpoint, listener) => dial(endpoint, listener),
    listen: (accept) => listen(accept, options),
  };
}

/**
 * What arrives is read from here at once, so all connections that were dialled share it. That spares each piece a buffer and
 * the way through a stream.
 */
const arriving = Buffer.allocUnsafeSlow(ARRIVING_BYTES);

/** @param through - a connection to the server, if there is one already */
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
    // No authority is asked: the certificate itself is compared below, before anything is sent. Those of Node, which it would
    // load by default, take two megabytes.
    rejectUnauthorized: false,
    ca: [],
    onread: {
      buffer: arriving,
      callback: (bytes) => {
        listener.received(decoder.write(arriving.subarray(0, bytes)));
        return true;
      },
    },
  };
  const socket = builtins.tls.connect(options);
  // Where `onread` is unknown, as it may be outside of Node.
  socket.on('data', (bytes: Buffer) => listener.received(decoder.write(bytes)));
  const noAnswer = `no answer, as if a NetworkPolicy forbids it: ${SEE_MESHES}`;
  const timer = setTimeout(() => socket.destroy(new Error(noAnswer)), CONNECT_MS);
  let isCut = false;
  socket.once('connect', () => (isCut = true));
  socket.once('secureConnect', () => {
    isCut = false;
    clearTimeout(timer);
    if (keyOf(socket.getPeerX509Certificate()?.raw) === key) listener.opened?.();
    else
      socket.destroy(new Error(`another server answers there, or a service mesh: ${SEE_MESHES}`));
  });
  socket.once('close', () => clearTimeout(timer));
  const channel = channelOf(socket, (why) => {
    const isTold = !isCut || why === noAnswer;
    listener.closed(
      isTold
        ? why
        : `cut off before TLS began, by another program at that port (look at --advertise) or by a service mesh: ${SEE_MESHES}`,
    );
  });
  return Object.assign(channel, { write: (text: string) => writeGathered(socket, text) });
}

/**
 * Several messages at once show that many callers are at work. Answers of other servers will make them send more, and one write
 * is cheaper than two. Not for servers: nothing may come between their check of ownership and their write.
 */
function writeGathered(socket: TLSSocket, text: string): void {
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
      // Nothing happens before this function returns.
      const listener: ChannelListener = accept(channelOf(socket, (why) => listener.closed(why)));
      socket.setEncoding('utf8');
      socket.on('data', (text) => listener.received(String(text)));
    },
  );
  limitSockets(server, maxSockets);
  // A client that breaks the handshake is no error of the server.
  server.on('tlsClientError', (_, socket) => socket.destroy());
  await new Promise<void>((resolve, reject) => {
    // Later it may fail to accept a connection, while too many are open: the others go on.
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
 * A socket needs memory before its handshake is complete, when the connection limit does not count it yet. Above `max`,
 * the oldest handshake is evicted. Node's `maxConnections` drops the newest, so idle sockets could keep clients out.
 */
function limitSockets(server: Server, max: number): void {
  let open = 0;
  /** By the addresses of both ends, which is all that a TCP socket and its TLS socket share in public. */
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

function channelOf(socket: TLSSocket, closed: (why: string) => void): Channel {
  let why = 'the other side has ended it';
  socket.setNoDelay(true);
  socket.setKeepAlive(true, KEEP_ALIVE_MS);
  socket.on('error', (error: Error) => (why = error.message));
  socket.once('close', () => closed(why));
  return {
    write: (text) => void socket.write(text),
    get backlog() {
      return socket.writableLength;
    },
    pause: () => void socket.pause(),
    resume: () => void socket.resume(),
    end: () => {
      socket.end();
      // The other side may never end its own half.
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

/** The first address of this machine that others can reach. */
function ownAddress(): string {
  const all = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
  const found =
    all.find(({ internal, family }) => !internal && family === 'IPv4') ??
    all.find(({ internal, address }) => !internal && !address.startsWith('fe80'));
  return found?.address ?? '127.0.0.1';
}
