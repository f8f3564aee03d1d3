import { connect, type Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { builtins } from '../../util/builtins.ts';
import { inBackground, type Clock } from '../../util/clock.ts';
import { asError } from '../../util/errors.ts';
import { AnswerReader, type Answer } from './answer-reader.ts';
import type { Endpoint, RequestHeaders } from './endpoint.ts';
import { unanswered, type Unknown } from '../outcome.ts';
import {
  IDLE_SOCKET_MS,
  secureContextOf,
  TCP_KEEP_ALIVE_MS,
  type ClusterAccess,
  type Lane,
} from './sockets.ts';

/** A request of HTTP. */
export interface HttpRequest {
  readonly method: string;
  /** With the query. */
  readonly path: string;
  /** The same object until one of them changes. */
  readonly headers: RequestHeaders;
  readonly contentType: string;
  readonly body: string | undefined;
}

const texts = new WeakMap<RequestHeaders, string>();

/** The request as it is written to a connection to `host`. A text is Latin-1. */
function textOf(request: HttpRequest, host: string): string | Buffer {
  const { method, path, headers, contentType, body } = request;
  let fixed = texts.get(headers);
  if (fixed === undefined) {
    fixed = Object.entries(headers)
      .flatMap(([name, value]) => [value].flat().map((one) => `${name}: ${one}\r\n`))
      .join('');
    texts.set(headers, fixed);
  }
  const start = `${method} ${path} HTTP/1.1\r\nhost: ${host}\r\n${fixed}`;
  if (body === undefined) return `${start}\r\n`;
  const size = Buffer.byteLength(body);
  const head = `${start}content-type: ${contentType}\r\ncontent-length: ${String(size)}\r\n\r\n`;
  if (size === body.length) return head + body;
  return Buffer.concat([Buffer.from(head, 'latin1'), Buffer.from(body)]);
}

/** Ends a request without its answer. */
export type Cancel = (why: Error) => void;

type Tls = ClusterAccess['tls'];

interface Call {
  readonly text: string | Buffer;
  readonly settle: (answer: Answer | Unknown) => void;
  readonly reader: AnswerReader;
  /** Whether the server may have got any of it. */
  sent: boolean;
  isAnswered: boolean;
}

/** A connection to the API server that carries one request at a time. */
class Connection {
  readonly socket: Socket;
  /** The settings that it was made with. When they change, it gets no more requests, as its certificate may expire. */
  readonly tls: Tls;
  readonly #onFree: (keepFor: number) => void;
  #isReady = false;
  #isReused = false;
  #call: Call | undefined;

  /**
   * @param ready - the event of the socket after which it can be written to
   * @param onFree - called when it could take another request, with the milliseconds for which the server keeps it
   */
  constructor(
    socket: Socket,
    tls: Tls,
    ready: 'connect' | 'secureConnect',
    onFree: (keepFor: number) => void,
  ) {
    this.socket = socket;
    this.tls = tls;
    this.#onFree = onFree;
    socket.once(ready, () => {
      this.#isReady = true;
      this.#write();
    });
    socket.on('data', (piece: Buffer) => {
      if (this.#call) this.#call.isAnswered = true;
      this.#read((reader) => reader.read(piece));
    });
    socket.on('end', () => this.#read((reader) => reader.close()));
    socket.on('error', (error) => this.#fail(error));
    socket.on('close', () => this.#fail(closed()));
  }

  /** Sends a request. `settle` is called once. */
  send(text: string | Buffer, settle: Call['settle']): Cancel {
    const call = { text, settle, reader: new AnswerReader(), sent: false, isAnswered: false };
    this.#call = call;
    if (this.#isReady) this.#write();
    return (why) => {
      if (this.#call !== call) return;
      this.#fail(why);
      this.socket.destroy();
    };
  }

  #write(): void {
    if (!this.#call) return;
    this.#call.sent = true;
    // Headers are Latin-1, and a body in UTF-8 is a buffer.
    this.socket.write(this.#call.text, 'latin1');
  }

  #read(next: (reader: AnswerReader) => Answer | undefined): void {
    const call = this.#call;
    if (!call?.sent) {
      // Nothing was asked: the server says goodbye.
      this.socket.destroy();
      return;
    }
    try {
      const answer = next(call.reader);
      if (answer) this.#end(call, answer);
    } catch (error) {
      this.#fail(asError(error));
      this.socket.destroy();
    }
  }

  #end({ settle, reader: { keepFor } }: Call, answer: Answer): void {
    this.#call = undefined;
    this.#isReused = true;
    // An answer may come before the whole request was sent.
    if (keepFor > 0 && this.socket.writableLength === 0) this.#onFree(keepFor);
    else this.socket.destroy();
    settle(answer);
  }

  #fail(why: Error): void {
    const call = this.#call;
    if (!call) return;
    this.#call = undefined;
    const reused = this.#isReused && !call.isAnswered;
    call.settle(unanswered(Object.assign(why, { reused }), call.sent));
  }
}

/** As Node names it. */
function closed(): Error {
  const error = new Error('the connection was closed before the end of the answer');
  return Object.assign(error, { code: 'ECONNRESET' });
}

/**
 * The connections for ordinary requests. They need half of the processor time of Node's client, which the caller of a free
 * lock would wait for.
 */
export class RequestConnections {
  readonly #access: ClusterAccess;
  readonly #endpoint: Endpoint;
  readonly #clock: Clock;
  readonly #open = new Set<Socket>();
  /** The last one that became free is the first to be used. */
  readonly #free: Record<Lane, Connection[]> = { requests: [], heartbeats: [], watches: [] };
  /** With these the next handshake is shorter. */
  readonly #tickets = new WeakMap<Tls, Buffer>();

  constructor(access: ClusterAccess, endpoint: Endpoint, clock: Clock) {
    this.#access = access;
    this.#endpoint = endpoint;
    this.#clock = clock;
  }

  /** Sends a request, and calls `settle` once. */
  send(lane: Lane, request: HttpRequest, settle: (answer: Answer | Unknown) => void): Cancel {
    const text = textOf(request, this.#endpoint.host);
    const { tls } = this.#access;
    let kept = this.#free[lane].pop();
    for (; kept && (kept.tls !== tls || kept.socket.destroyed); kept = this.#free[lane].pop()) {
      kept.socket.destroy();
    }
    if (kept) kept.socket.ref();
    // It serves many calls, and would keep the async context of the first one.
    else kept = inBackground(this.#clock, () => this.#connect(lane, tls));
    return kept.send(text, settle);
  }

  /** Drops idle connections. Call it after a timeout, as they are probably dead, too. */
  dropIdle(lane: Lane): void {
    for (const { socket } of this.#free[lane].splice(0)) socket.destroy();
  }

  close(): void {
    for (const socket of this.#open) socket.destroy();
  }

  #connect(lane: Lane, tls: Tls): Connection {
    const { address, secure } = this.#endpoint;
    const socket = secure ? this.#connectSecurely(tls) : connect(address.port, address.host);
    socket.setNoDelay(true);
    socket.setKeepAlive(true, TCP_KEEP_ALIVE_MS);
    const ready = secure ? 'secureConnect' : 'connect';
    const connection = new Connection(socket, tls, ready, (keepFor) => {
      socket.unref();
      if (keepFor < IDLE_SOCKET_MS) socket.setTimeout(keepFor);
      this.#free[lane].push(connection);
    });
    this.#open.add(socket);
    socket.setTimeout(IDLE_SOCKET_MS, () => {
      if (this.#free[lane].includes(connection)) socket.destroy();
    });
    socket.once('close', () => {
      this.#open.delete(socket);
      const index = this.#free[lane].indexOf(connection);
      if (index >= 0) this.#free[lane].splice(index, 1);
    });
    return connection;
  }

  #connectSecurely(tls: Tls): TLSSocket {
    const socket = builtins.tls.connect({
      ...this.#endpoint.address,
      ...tls,
      secureContext: secureContextOf(tls),
      ALPNProtocols: ['http/1.1'],
      session: this.#tickets.get(tls),
    });
    socket.on('session', (ticket) => this.#tickets.set(tls, ticket));
    socket.once('error', () => this.#tickets.delete(tls));
    return socket;
  }
}
