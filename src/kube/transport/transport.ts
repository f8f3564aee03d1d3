import { asError, isError } from '../../util/errors.ts';
import { pause, type Clock } from '../../util/clock.ts';
import { parseResponse, type HttpResponse, type ResponseHeaders } from './response.ts';
import { MAX_SOCKETS, Sockets, type ClusterAccess, type Lane } from './sockets.ts';
import { Endpoint, type RequestHeaders } from './endpoint.ts';
import { noResponse, type Outcome, type Unknown } from '../outcome.ts';
import { sendRequest, type Cancel, type HttpRequest } from './send-request.ts';
import { RequestSemaphore } from './request-semaphore.ts';
import { WatchConnections } from './watch-connections.ts';
import type { WatchStream } from '../informer/watch-stream.ts';
import { withCommonMetadata, type CommonMetadata } from '../common-metadata.ts';
import { encodeBody } from './request-body.ts';

export interface KubeRequest {
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  readonly path: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly body?: unknown;
  readonly contentType?: string;
  /** The total timeout in milliseconds, including waits for `Retry-After`; 10,000 by default. */
  readonly deadline?: number;
  readonly signal?: AbortSignal | undefined;
  /** Unlike `signal`, this cancels the request only while it waits to be sent, so the outcome stays known. */
  readonly queueSignal?: AbortSignal | undefined;
  /** Called whenever the request has left the queues of this process. */
  readonly onSent?: () => void;
  readonly lane?: Lane;
  /** Whether an earlier request for the same purpose has no response yet. This one then opens a new connection. */
  readonly isHedge?: boolean;
  /** Whether to return a 429 at once, instead of waiting for `Retry-After` and sending the request again. */
  readonly isRetriedByCaller?: boolean;
}

export interface Requests {
  /** Sends one request. Never rejects, whatever the server or the network does. */
  request<T>(request: KubeRequest): Promise<Outcome<T>>;
  /**
   * Opens a watch. Resolves when the response headers have arrived; the body then streams until it ends or
   * {@link WatchStream.close} is called.
   */
  openWatch(
    path: string,
    query: Readonly<Record<string, string>>,
    deadline: number,
    signal: AbortSignal,
  ): Promise<Outcome<WatchStream>>;
  /** Returns the cause while the API server is known not to respond. */
  outage?(): Unknown | undefined;
  /**
   * Declares that a call waits for a watch event, until the returned function is called. An outage may leave that watch
   * dead, so the client then probes for the end of the outage.
   */
  expectEvents?(): () => void;
  /** Closes the connections that later requests and watches would reuse. */
  dropConnections?(): void;
  close(): void;
}

const DEFAULT_DEADLINE_MS = 10_000;
/**
 * A queued request is sent only if more than this much of its timeout remains. For a short timeout, half of the timeout
 * is enough. Without this rule, every request in a long queue would be sent late and time out in flight. Each such
 * timeout closes a connection, and leaves the outcome of a write unknown. The rule applies only to the connection pool
 * (lane) named `requests`.
 */
const MIN_REMAINING_MS = 1_000;
/**
 * For this long after `dropConnections()`, all idle connections count as new. Hundreds of hedged renewals can then
 * share a few, instead of each waiting for a TLS handshake.
 */
const NEW_CONNECTIONS_MS = 3_000;

/**
 * Sends requests to one API server over keep-alive connections, and returns the outcome of each. It never retries a
 * write whose outcome is unknown. It retries a GET once if a reused connection turns out to be closed.
 */
export class Transport implements Requests {
  /** Called for each warning from the API server, including duplicates. */
  onWarning: (text: string) => void = () => undefined;
  /** Added to every object that a request creates. */
  readonly metadata: CommonMetadata | undefined;
  readonly #clock: Clock;
  readonly #limit: number | undefined;
  readonly #sockets: Sockets;
  readonly #semaphores: Record<Lane, RequestSemaphore>;
  readonly #endpoint: Endpoint;
  readonly #watches: WatchConnections;
  #droppedAt = -Infinity;

  /** @param limit - an upper bound on the timeout of every request, in milliseconds */
  constructor(
    access: ClusterAccess,
    clock: Clock,
    limit?: number,
    metadata?: CommonMetadata,
    maxSockets = MAX_SOCKETS,
  ) {
    this.metadata = metadata;
    this.#clock = clock;
    this.#limit = limit;
    this.#sockets = new Sockets(access, clock, maxSockets);
    this.#semaphores = {
      requests: new RequestSemaphore(maxSockets.requests, clock),
      heartbeats: new RequestSemaphore(maxSockets.heartbeats, clock),
      campaigns: new RequestSemaphore(maxSockets.campaigns, clock),
      watches: new RequestSemaphore(maxSockets.watches, clock),
    };
    this.#endpoint = new Endpoint(access, clock);
    this.#watches = new WatchConnections(
      access,
      this.#endpoint,
      this.#sockets,
      clock,
      this.#reportWarnings,
    );
  }

  async request<T>(request: KubeRequest): Promise<Outcome<T>> {
    const { deadline: own = this.#limit ?? DEFAULT_DEADLINE_MS } = request;
    const deadline = this.#clock.now() + Math.min(own, this.#limit ?? own);
    let refusedCredentials = false;
    let resent = false;
    for (;;) {
      const outcome = await this.#sendWithPermit<T>(request, deadline, refusedCredentials);
      // Retry a write after a 401 only if the API server itself sent the 401. If a gateway sent the 401, the write may
      // have been applied.
      const isSafeToRetry = outcome.kind === 'refused' || request.method === 'GET';
      if (isSafeToRetry && outcome.status === 401 && !refusedCredentials) {
        refusedCredentials = true;
        continue;
      }
      if (outcome.kind === 'refused' && outcome.status === 429 && !request.isRetriedByCaller) {
        const wait = outcome.retryAfter ?? 1_000;
        if (this.#clock.now() + wait >= deadline || request.signal?.aborted) return outcome;
        await pause(this.#clock, wait, request.queueSignal ?? request.signal);
        if (request.queueSignal?.aborted) return outcome;
        continue;
      }
      if (request.method === 'GET' && isStaleSocket(outcome) && !resent) {
        resent = true;
        continue;
      }
      return outcome;
    }
  }

  openWatch(
    path: string,
    query: Readonly<Record<string, string>>,
    deadline: number,
    signal: AbortSignal,
  ): Promise<Outcome<WatchStream>> {
    return this.#watches.open(path, query, deadline, signal);
  }

  dropConnections(): void {
    this.#droppedAt = this.#clock.now();
    this.#watches.dropShared();
    this.#sockets.dropAllIdle();
  }

  close(): void {
    this.#watches.close();
    this.#sockets.close();
  }

  async #sendWithPermit<T>(
    request: KubeRequest,
    deadline: number,
    refusedCredentials: boolean,
  ): Promise<Outcome<T>> {
    const lane = request.lane ?? 'requests';
    const semaphore = this.#semaphores[lane];
    const isExpired = (left: number): boolean => left <= 0 || request.signal?.aborted === true;
    const timeout = deadline - this.#clock.now();
    if (isExpired(timeout)) return notSent('the deadline has passed');
    const permit = semaphore.acquire(timeout, request.queueSignal ?? request.signal);
    if (!(await permit)) return notSent('the deadline has passed');
    try {
      const left = deadline - this.#clock.now();
      if (isExpired(left)) return notSent('the deadline has passed');
      if (
        permit !== true &&
        lane === 'requests' &&
        left <= Math.min(MIN_REMAINING_MS, timeout / 2)
      ) {
        return notSent(
          'the request was not sent, because earlier requests of this process took too long',
        );
      }
      return await this.#sendOnce<T>(request, left, refusedCredentials);
    } finally {
      semaphore.release();
    }
  }

  async #sendOnce<T>(
    request: KubeRequest,
    left: number,
    refusedCredentials: boolean,
  ): Promise<Outcome<T>> {
    const since = this.#clock.now();
    const headers = await this.#endpoint.headers(refusedCredentials, left, request.signal);
    if (isError(headers)) return notSent(headers);
    if (request.signal?.aborted) return notSent('aborted');
    left -= this.#clock.now() - since;
    const rendered = this.#render(request, headers, left);
    // A line break in the path would inject another request.
    if (/[^\x21-\x7e]/.test(rendered.path)) return notSent('the path has an unescaped character');
    const { promise, resolve } = Promise.withResolvers<HttpResponse | Unknown>();
    const lane = request.lane ?? 'requests';
    if (request.isHedge && since > this.#droppedAt + NEW_CONNECTIONS_MS)
      this.#sockets.dropIdle(lane);
    let cancel: Cancel;
    try {
      cancel = sendRequest(this.#endpoint, this.#sockets.agent(lane), rendered, resolve);
    } catch (error) {
      // Creating the request can throw, for example if OpenSSL cannot parse the certificate.
      return notSent(asError(error));
    }
    request.onSent?.();
    const cancelTimer = this.#clock.schedule(left, () => {
      cancel(new Error('no response before the deadline'));
      this.#sockets.dropIdle(lane);
    });
    const abort = (): void => cancel(new Error('aborted'));
    request.signal?.addEventListener('abort', abort, { once: true });
    const response = await promise;
    cancelTimer();
    request.signal?.removeEventListener('abort', abort);
    if ('kind' in response) {
      // If a load balancer closed this connection, it has probably closed all idle connections. Drop them from the
      // pool.
      if (isStaleSocket(response)) this.#sockets.dropIdle(lane);
      return response;
    }
    // The idle connections may lead to the same failing replica of the API server.
    if (response.status >= 500) this.#sockets.dropIdle(lane);
    this.#endpoint.onStatus(response.status);
    this.#reportWarnings(response.headers);
    return parseResponse(response.status, response.headers, response.bytes);
  }

  #render(request: KubeRequest, headers: RequestHeaders, left: number): HttpRequest {
    const { method, path, query, contentType = 'application/json' } = request;
    const metadata = method === 'POST' ? this.metadata : undefined;
    const body = metadata ? withCommonMetadata(metadata, path, request.body) : request.body;
    // Pass the remaining time as the server-side timeout. The server then gives up no later than the client, which
    // leaves fewer writes with an unknown outcome.
    const timeout = `timeout=${String(Math.max(1, Math.ceil(left)))}ms`;
    const queryString = query ? `${new URLSearchParams(query).toString()}&${timeout}` : timeout;
    return {
      method,
      path: this.#endpoint.path(path, queryString),
      headers,
      contentType,
      body: body === undefined ? undefined : encodeBody(body, contentType),
    };
  }

  readonly #reportWarnings = ({ warning }: ResponseHeaders): void => {
    if (warning === undefined) return;
    for (const text of warningsIn(warning)) this.onWarning(text);
  };
}

function notSent(why: string | Error): Unknown {
  return noResponse(typeof why === 'string' ? new Error(why) : why, false);
}

/** Whether a reused connection was reset, which usually means that the server had just closed it as idle. */
function isStaleSocket(outcome: Outcome<unknown>): boolean {
  if (outcome.kind !== 'unknown' || !isError(outcome.error)) return false;
  const error = outcome.error as Error & { code?: string; reused?: boolean };
  return error.reused === true && (error.code === 'ECONNRESET' || error.code === 'EPIPE');
}

/** Matches one warning: a code, an agent, and a quoted text. A `Warning` header may contain several. */
const WARNING = /\d{3} \S+ "((?:[^"\\]|\\.)*)"/g;

/**
 * Returns the texts in a `Warning` header. Node decodes headers as Latin-1, so the texts are decoded again as UTF-8.
 */
function warningsIn(header: string): readonly string[] {
  return Array.from(header.matchAll(WARNING), ([, text = '']) =>
    Buffer.from(text.replace(/\\(.)/g, '$1'), 'latin1').toString(),
  );
}
