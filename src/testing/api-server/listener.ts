import { once } from 'node:events';
import { createServer, type Server } from 'node:https';
import { isError } from '../../util/errors.ts';
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { ServingCertificate } from '../../util/certificates.ts';
import type { ApiHandler } from './handler.ts';
import type { ApiAnswer, ApiRequest, WatchAnswer } from './api-request.ts';
import { StatusError } from './api-status.ts';

/** The server closes a watch if the client falls this many bytes behind. kube-apiserver also closes slow watches. */
const MAX_UNREAD_BYTES = 16 * 1024 * 1024;

/** Describes a completed request. A request is complete when the response was sent or the watch has ended. */
export interface Served {
  readonly method: string;
  readonly url: string;
  readonly status: number;
}

type OnServed = ((served: Served) => void) | undefined;

/** Serves HTTPS for a handler on localhost. */
export class Listener {
  readonly interruptions = new Interruptions();
  readonly #server: Server;
  readonly #handler: ApiHandler;
  readonly #onServed: OnServed;

  private constructor(handler: ApiHandler, certificate: ServingCertificate, onServed: OnServed) {
    this.#handler = handler;
    this.#onServed = onServed;
    const secrets = { cert: certificate.certificate, key: certificate.key };
    this.#server = createServer(secrets, (request, response) => this.#receive(request, response));
    // Never close idle connections. Otherwise the server could close a connection just as a client reuses it. Tests
    // would then see an error that a real API server does not cause.
    this.#server.keepAliveTimeout = 0;
    this.#server.on('tlsClientError', () => undefined);
  }

  /**
   * @param port - 0 for any free port
   * @throws Error with a code such as EADDRINUSE if the port cannot be opened
   */
  static async start(
    handler: ApiHandler,
    certificate: ServingCertificate,
    port: number,
    onServed: OnServed,
  ): Promise<Listener> {
    const listener = new Listener(handler, certificate, onServed);
    listener.#server.listen(port, '127.0.0.1');
    await once(listener.#server, 'listening');
    return listener;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  /** Closes all connections. */
  async stop(): Promise<void> {
    const closed = once(this.#server.close(), 'close');
    this.#server.closeAllConnections();
    await closed;
  }

  #receive(request: IncomingMessage, response: ServerResponse): void {
    const exchange: Interruptible = {
      token: (request.headers.authorization ?? '').replace(/^Bearer /, ''),
      reset: () => request.socket.destroy(),
    };
    const untrack = this.interruptions.track(exchange);
    response.on('close', untrack);
    response.on('error', () => undefined);
    const chunks: Buffer[] = [];
    request.on('data', (chunk: Buffer) => chunks.push(chunk));
    request.on('error', () => undefined);
    request.on('end', () => {
      const { method = 'GET', url = '/' } = request;
      const received: ApiRequest = {
        method,
        url,
        headers: request.headers as ApiRequest['headers'],
        body: Buffer.concat(chunks),
      };
      this.interruptions.pass(exchange, () => this.#respond(received, response, exchange));
    });
  }

  #respond(request: ApiRequest, response: ServerResponse, exchange: Interruptible): void {
    const apiResponse = this.#handleSafely(request);
    const { method, url } = request;
    response.sendDate = false;
    const served = (): void => this.#onServed?.({ method, url, status: apiResponse.status });
    // Do not open the watch if the client has already disconnected. The watch would stay open until its timeout.
    if (response.destroyed) {
      served();
      return;
    }
    response.on('close', served);
    // A simulated network failure may delay the response, although the request has already been processed.
    this.interruptions.pass(exchange, () => {
      if (response.destroyed) return;
      response.writeHead(
        apiResponse.status,
        apiResponse.headers as Record<string, string | string[]>,
      );
      if ('open' in apiResponse) this.#stream(apiResponse, response, exchange);
      else response.end(apiResponse.body);
    });
  }

  #handleSafely(request: ApiRequest): ApiAnswer {
    try {
      return this.#handler.handle(request);
    } catch (error) {
      const why = isError(error) ? (error.stack ?? '') : String(error);
      const { status } = new StatusError(500, 'InternalError', `Internal error occurred: ${why}`);
      const headers = { 'content-type': 'application/json' };
      return { status: 500, headers, body: JSON.stringify(status) };
    }
  }

  #stream(apiResponse: WatchAnswer, response: ServerResponse, exchange: Interruptible): void {
    response.flushHeaders();
    const close = apiResponse.open({
      write: (line) => {
        this.interruptions.pass(exchange, () => {
          if (response.destroyed) return;
          response.write(line);
          if (response.writableLength > MAX_UNREAD_BYTES) response.destroy();
        });
      },
      end: () => this.interruptions.pass(exchange, () => response.end()),
    });
    response.on('close', close);
  }
}

/**
 * How a client's network is interrupted. `stall`: all traffic in both directions is delayed until the interruption
 * ends. `reset`: open connections break, and new ones fail.
 */
export type InterruptionKind = 'stall' | 'reset';

export interface InterruptionOptions {
  /** The bearer token of the client to interrupt. If omitted, all clients are interrupted. */
  readonly token?: string | undefined;
  readonly kind: InterruptionKind;
}

/** A request in flight, which a simulated network failure can stall or reset. */
interface Interruptible {
  readonly token: string;
  reset(): void;
}

interface Interruption extends InterruptionOptions {
  readonly held: (() => void)[];
}

/** Tracks the active simulated network failures and the delayed traffic. */
class Interruptions {
  readonly #current = new Set<Interruption>();
  readonly #open = new Set<Interruptible>();

  /** Starts a simulated network failure. The returned function ends it. */
  begin(options: InterruptionOptions): () => void {
    const interruption: Interruption = { ...options, held: [] };
    this.#current.add(interruption);
    if (options.kind === 'reset') {
      for (const exchange of [...this.#open]) if (appliesTo(options, exchange)) exchange.reset();
    }
    return () => this.#end(interruption);
  }

  endAll(): void {
    for (const interruption of [...this.#current]) this.#end(interruption);
  }

  /**
   * Registers a request in flight, so that a later `reset` failure can break the request's connection. The returned
   * function unregisters the request.
   */
  track(exchange: Interruptible): () => void {
    this.#open.add(exchange);
    return () => this.#open.delete(exchange);
  }

  /**
   * Runs `task` subject to simulated network failures. Normally the task runs immediately. A `stall` delays the task
   * until the failure ends. A `reset` drops the task.
   */
  pass(exchange: Interruptible, task: () => void): void {
    const applicable = [...this.#current].filter((one) => appliesTo(one, exchange));
    const stall = applicable.find(({ kind }) => kind === 'stall');
    if (applicable.some(({ kind }) => kind === 'reset')) exchange.reset();
    else if (stall) stall.held.push(() => this.pass(exchange, task));
    else task();
  }

  #end(interruption: Interruption): void {
    if (!this.#current.delete(interruption)) return;
    // Run the delayed tasks. Another active `stall` may delay them again.
    for (const task of interruption.held) task();
  }
}

function appliesTo({ token }: InterruptionOptions, exchange: Interruptible): boolean {
  return token === undefined || token === exchange.token;
}
