import type { IncomingMessage } from 'node:http';
import { Duplex } from 'node:stream';
import { WebSocket } from 'ws';
import { asError, isError } from '../util/errors.ts';
import { parseResponse } from './transport/response.ts';
import type { Cluster } from './cluster.ts';
import { Endpoint } from './transport/endpoint.ts';
import { noResponse, type Outcome } from './outcome.ts';
import { readBody } from './transport/read-body.ts';
import { Sockets } from './transport/sockets.ts';

/**
 * The WebSocket subprotocol for port forwarding. kubectl may use a newer one, but all API servers and kubelets support
 * this one.
 */
const PROTOCOL = 'v4.channel.k8s.io';
/**
 * The first byte of each WebSocket message is a channel number: data or error. On the error channel, the kubelet
 * explains why port forwarding has failed.
 */
const DATA = 0;
const ERROR = 1;
/** The first bytes that arrive on each channel are the port number, not payload. */
const PORT_BYTES = 2;
const DEADLINE_MS = 8_000;
const MAX_ERROR_BYTES = 500;

interface PodPort {
  readonly namespace: string;
  readonly pod: string;
  readonly port: number;
}

/**
 * Connects to a port of a Pod through the API server, as `kubectl port-forward` does. Sends one GET, which is upgraded
 * to a WebSocket. Never rejects. The stream fails if nothing listens on the port.
 *
 * @param signal - closes the connection
 */
export async function forwardPort(
  { access, clock }: Pick<Cluster, 'access' | 'clock'>,
  { namespace, pod, port }: PodPort,
  signal: AbortSignal,
): Promise<Outcome<Duplex>> {
  const until = clock.now() + DEADLINE_MS;
  const endpoint = new Endpoint(access, clock);
  const resource = `/api/v1/namespaces/${namespace}/pods/${pod}/portforward`;
  const url = new URL(endpoint.path(resource, `ports=${port}`), access.server);
  const sockets = new Sockets(access, clock);
  const upgrade = async (refused: boolean): Promise<Outcome<Duplex>> => {
    const headers = await endpoint.headers(refused, until - clock.now(), signal);
    if (isError(headers)) return noResponse(headers);
    const socket = new WebSocket(url, PROTOCOL, {
      // Override `Accept`, because the API server rejects an upgrade with any other value. The cast is needed because
      // the types of the `ws` package do not allow headers with several values.
      headers: { ...(headers as Record<string, string>), accept: '*/*' },
      agent: sockets.agent('requests'),
      handshakeTimeout: Math.max(1, until - clock.now()),
      perMessageDeflate: false,
    });
    return opened(socket, signal);
  };
  try {
    const outcome = await upgrade(false);
    return outcome.kind === 'refused' && outcome.status === 401 ? await upgrade(true) : outcome;
  } catch (error) {
    // Creating the connection can throw, for example if OpenSSL cannot parse the certificate.
    return noResponse(asError(error));
  } finally {
    // Closing the pool does not close the WebSocket, because an upgraded connection has left the pool.
    sockets.close();
  }
}

function opened(socket: WebSocket, signal: AbortSignal): Promise<Outcome<Duplex>> {
  const end = (): void => socket.terminate();
  signal.addEventListener('abort', end, { once: true });
  socket.once('close', () => signal.removeEventListener('abort', end));
  if (signal.aborted) end();
  return new Promise((resolve) => {
    // This listener also absorbs errors after the socket has opened; those are followed by `close`.
    socket.on('error', (error) => resolve(noResponse(error)));
    socket.once('open', () => {
      resolve({ kind: 'done', body: streamOf(socket), serverTime: undefined });
    });
    socket.once('unexpected-response', (_, response) => {
      void readRejection(response).then((outcome) => {
        resolve(outcome);
        end();
      });
    });
  });
}

async function readRejection(response: IncomingMessage): Promise<Outcome<Duplex>> {
  const bytes = await readBody(response);
  if (isError(bytes)) return noResponse(bytes);
  const outcome = parseResponse<Duplex>(response.statusCode ?? 0, response.headers, bytes);
  return outcome.kind === 'done'
    ? noResponse(new Error('the response is not a WebSocket upgrade'))
    : outcome;
}

/** Wraps the WebSocket in a byte stream to and from the port. */
function streamOf(socket: WebSocket): Duplex {
  const stream = new Duplex({
    allowHalfOpen: false,
    read: () => socket.resume(),
    write: (bytes: Buffer, _, done) => {
      // Send the channel byte and the data in one frame: some servers do not reassemble fragmented messages.
      socket.send(Buffer.concat([Buffer.of(DATA), bytes]), (error) => {
        // Prefer the kubelet's explanation of why it closed the connection.
        done(error && problem !== '' ? new Error(problem) : error);
      });
    },
    final: (done) => {
      socket.close();
      done();
    },
    destroy: (error, done) => {
      socket.terminate();
      done(error);
    },
  });
  /** How many bytes of the port number remain to be skipped, by channel. */
  const unread = [PORT_BYTES, PORT_BYTES];
  let problem = '';
  socket.on('message', (message: Buffer) => {
    const [channel] = message;
    if (channel !== DATA && channel !== ERROR) return;
    const left = unread[channel] ?? 0;
    const skipped = Math.min(left, message.length - 1);
    unread[channel] = left - skipped;
    const bytes = message.subarray(1 + skipped);
    if (channel === ERROR) problem += bytes.toString('utf8', 0, MAX_ERROR_BYTES - problem.length);
    else if (bytes.length > 0 && !stream.push(bytes)) socket.pause();
  });
  socket.once('close', () => {
    if (problem === '') stream.push(null);
    else stream.destroy(new Error(problem));
  });
  return stream;
}
