import { createSecureServer } from 'node:http2';
import { createServer } from 'node:https';
import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import type { Transport } from '../../../src/kube/transport/transport.ts';
import type { WatchStream } from '../../../src/kube/informer/watch-stream.ts';
import { createServingCertificate, type KeyPair } from '../../../harness/cluster/certificates.ts';
import { listening } from './local-server.ts';

/** The first event of every watch. */
export const FIRST_EVENT = '{"type":"BOOKMARK","object":{}}\n';

export interface NamedServer {
  readonly port: number;
  readonly sockets: ReadonlySet<Socket>;
  /** The TLS server names (SNI) that clients have sent. */
  readonly greeted: unknown[];
  /** The paths of all requests. */
  readonly paths: string[];
  /** The open responses of watch requests. */
  readonly watches: { write(text: string): unknown }[];
  /** Makes the server close the connection instead of responding to the next request. */
  breakNext(): void;
  /** Makes the open connections, or also all later ones, lead to a replica that shuts down. */
  shutDown(connections: 'open' | 'all'): void;
}

interface Answer {
  writeHead(status: number, headers?: Record<string, string>): unknown;
  write(text: string): unknown;
  end(text: string): unknown;
}

/**
 * Starts a TLS server that runs until the test ends. The server's certificate is valid only for the hostname `name`.
 * The query parameter `status` of a request sets the response status.
 *
 * @param streams - the maximum number of streams per HTTP/2 connection; 0 disables HTTP/2
 */
export async function startServer(
  authority: KeyPair,
  name: string,
  streams = 100,
): Promise<NamedServer> {
  const { certificate, key } = await createServingCertificate(authority, [name]);
  let isBroken = false;
  let isShuttingDown: (port: number | undefined) => boolean = () => false;
  const paths: string[] = [];
  const watches: NamedServer['watches'] = [];
  const onRequest = (
    { url = '', socket }: { url?: string | undefined; socket: Socket },
    answer: Answer,
  ): void => {
    paths.push(url);
    const [, status] = /status=(\d+)/.exec(url) ?? [];
    if (isBroken) socket.destroy();
    else if (isShuttingDown(socket.remotePort)) {
      answer.writeHead(429, { 'retry-after': '5' });
      answer.end('The apiserver is shutting down, please try again later.\n');
    } else if (status !== undefined) {
      answer.writeHead(Number(status));
      answer.end(JSON.stringify({ kind: 'Status', reason: 'Forbidden', message: 'no' }));
    } else if (url.includes('watch')) {
      answer.writeHead(200);
      answer.write(FIRST_EVENT);
      watches.push(answer);
    } else answer.end('{}');
    isBroken = false;
  };
  const options = { cert: certificate, key };
  const settings = { maxConcurrentStreams: streams };
  const server =
    streams === 0
      ? createServer(options, onRequest)
      : createSecureServer({ ...options, settings, allowHTTP1: true }, onRequest);
  const greeted: unknown[] = [];
  server.on('secureConnection', (socket: TLSSocket) => {
    greeted.push(socket.servername);
    socket.on('error', () => undefined);
  });
  const breakNext = (): void => void (isBroken = true);
  const listener = await listening(server);
  const shutDown: NamedServer['shutDown'] = (connections) => {
    const open = [...listener.sockets].map(({ remotePort }) => remotePort);
    isShuttingDown = (port) => connections === 'all' || open.includes(port);
  };
  return { ...listener, greeted, paths, watches, breakNext, shutDown };
}

/** Opens a watch, and throws if the server rejects it. */
export async function openWatch(transport: Transport): Promise<WatchStream> {
  const { signal } = new AbortController();
  const opened = await transport.openWatch('/leases', { watch: 'true' }, 10_000, signal);
  if (opened.kind !== 'done') throw new Error('not opened', { cause: opened });
  return opened.body;
}
