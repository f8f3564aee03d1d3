import { createSecureServer } from 'node:http2';
import { createServer } from 'node:https';
import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import type { Transport } from '../../../src/kube/transport/transport.ts';
import type { WatchStream } from '../../../src/kube/informer/watch-stream.ts';
import { createServingCertificate, type KeyPair } from '../../../harness/cluster/certificates.ts';
import { listening } from './local-server.ts';

/** What each watch tells at first. */
export const FIRST_EVENT = '{"type":"BOOKMARK","object":{}}\n';

export interface NamedServer {
  readonly port: number;
  readonly sockets: ReadonlySet<Socket>;
  /** The names by which clients greeted it. */
  readonly greeted: unknown[];
  /** The paths of all requests. */
  readonly paths: string[];
  /** The open answers to watches. */
  readonly watches: { write(text: string): unknown }[];
  /** Closes the connection of the next request. */
  breakNext(): void;
}

interface Answer {
  writeHead(status: number): unknown;
  write(text: string): unknown;
  end(text: string): unknown;
}

/**
 * A server with a certificate for this name alone, until the test is over. It answers with the status in the query, if
 * there is one.
 *
 * @param streams - the most on a connection of HTTP/2, which it does not speak with 0
 */
export async function startServer(
  authority: KeyPair,
  name: string,
  streams = 100,
): Promise<NamedServer> {
  const { certificate, key } = await createServingCertificate(authority, [name]);
  let isBroken = false;
  const paths: string[] = [];
  const watches: NamedServer['watches'] = [];
  const onRequest = (
    { url = '', socket }: { url?: string | undefined; socket: { destroy(): unknown } },
    answer: Answer,
  ): void => {
    paths.push(url);
    const [, status] = /status=(\d+)/.exec(url) ?? [];
    if (isBroken) socket.destroy();
    else if (status !== undefined) {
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
  return { ...(await listening(server)), greeted, paths, watches, breakNext };
}

/** Fails if the server refuses it. */
export async function openWatch(transport: Transport): Promise<WatchStream> {
  const { signal } = new AbortController();
  const opened = await transport.openWatch('/leases', { watch: 'true' }, 10_000, signal);
  if (opened.kind !== 'done') throw new Error('not opened', { cause: opened });
  return opened.body;
}
