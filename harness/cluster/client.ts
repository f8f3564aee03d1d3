import { Agent, request } from 'node:https';
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { createInterface } from 'node:readline';
import type { KeyPair } from './certificates.ts';

export type Method = 'GET' | 'HEAD' | 'OPTIONS' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';

export interface RequestOptions {
  /** Default: `application/json`, or `application/merge-patch+json` for PATCH. */
  readonly contentType?: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** Default: the admin token. */
  readonly token?: string;
  readonly signal?: AbortSignal;
  /** Default: 60,000. */
  readonly timeoutMilliseconds?: number;
}

export interface ApiResponse<Body> {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  /** Parsed if the server sent JSON, otherwise the raw text. */
  readonly body: Body;
}

export interface WatchEvent<ApiObject> {
  readonly type: 'ADDED' | 'MODIFIED' | 'DELETED' | 'BOOKMARK' | 'ERROR';
  readonly object: ApiObject;
}

/** The server rejected a request that the test expected to succeed. */
export class ApiRequestError extends Error {
  override readonly name = 'ApiRequestError';
  readonly status: number;

  constructor(description: string, status: number, body: unknown) {
    super(`${description}: ${status} ${JSON.stringify(body)}`);
    this.status = status;
  }
}

/**
 * This timeout exists only to end a test that hangs. The timeout is long, because many test files may share one server
 * on a busy machine.
 */
const defaultTimeoutMilliseconds = 60_000;
/** kube-apiserver closes an idle connection after 90 s, which fails a request that reuses it at that moment. */
const idleTimeoutMilliseconds = 30_000;

/**
 * A plain HTTP client for the API server, independent of leasehold's own client. It does not retry or interpret status
 * codes.
 */
export class ApiClient {
  readonly #url: string;
  readonly #token: string | undefined;
  readonly #agent: Agent;

  /** @param credentials - a token, or a client certificate */
  constructor(url: string, authority: string, credentials: string | KeyPair) {
    this.#url = url;
    this.#token = typeof credentials === 'string' ? credentials : undefined;
    const { certificate, key } =
      typeof credentials === 'string' ? { certificate: undefined, key: undefined } : credentials;
    this.#agent = new Agent({
      ca: authority,
      cert: certificate,
      key,
      keepAlive: true,
      timeout: idleTimeoutMilliseconds,
    });
  }

  // The caller declares the type of the body. It is not validated here: the test's assertions do that.
  async request<Body = unknown>(
    method: Method,
    path: string,
    body?: unknown,
    options: RequestOptions = {},
  ): Promise<ApiResponse<Body>> {
    const { timeoutMilliseconds = defaultTimeoutMilliseconds } = options;
    const timeout = AbortSignal.timeout(timeoutMilliseconds);
    const signal =
      options.signal === undefined ? timeout : AbortSignal.any([options.signal, timeout]);
    try {
      return await readResponse<Body>(await this.open(method, path, body, { ...options, signal }));
    } catch (cause) {
      if (!timeout.aborted) throw cause;
      // Node's AbortError names neither the request nor its caller.
      throw new Error(`${method} ${path} timed out after ${timeoutMilliseconds} ms`, {
        cause,
      });
    }
  }

  /** Like {@link request}, but throws unless the status is a success. */
  async expect<Body = unknown>(
    method: Method,
    path: string,
    body?: unknown,
    options: RequestOptions = {},
  ): Promise<Body> {
    const response = await this.request<Body>(method, path, body, options);
    if (response.status >= 300) {
      throw new ApiRequestError(`${method} ${path}`, response.status, response.body);
    }
    return response.body;
  }

  /**
   * Opens a watch and resolves once the server has responded, so that no later change is missed. The iterable ends when
   * the server closes the watch. Abort the signal to close the watch from the client side.
   */
  async watch<ApiObject = unknown>(
    path: string,
    signal: AbortSignal,
  ): Promise<AsyncIterable<WatchEvent<ApiObject>>> {
    const separator = path.includes('?') ? '&' : '?';
    return parsed(await this.follow(`${path}${separator}watch=true`, signal));
  }

  /** Opens a streaming response, such as a followed log, and yields its lines. */
  async follow(path: string, signal: AbortSignal): Promise<AsyncIterable<string>> {
    const response = await this.open('GET', path, undefined, { signal });
    if (response.statusCode !== 200) {
      response.destroy();
      throw new ApiRequestError(`follow ${path}`, response.statusCode ?? 0, undefined);
    }
    return readLines(response, signal);
  }

  /** Closes the idle connections; the client stays usable. */
  closeConnections(): void {
    this.#agent.destroy();
  }

  /**
   * Sends a request, and resolves with the response without reading the response body. A string is sent unchanged as
   * the request body.
   */
  async open(
    method: Method,
    path: string,
    body: unknown,
    options: RequestOptions,
  ): Promise<IncomingMessage> {
    const payload = typeof body === 'string' || body === undefined ? body : JSON.stringify(body);
    const format = method === 'PATCH' ? 'merge-patch+json' : 'json';
    return new Promise((resolve, reject) => {
      const outgoing = request(`${this.#url}${path}`, {
        method,
        agent: this.#agent,
        headers: {
          ...authorization(options.token ?? this.#token),
          accept: 'application/json',
          ...(payload !== undefined && {
            'content-type': options.contentType ?? `application/${format}`,
            'content-length': Buffer.byteLength(payload),
          }),
          ...options.headers,
        },
        ...(options.signal !== undefined && { signal: options.signal }),
      });
      outgoing.on('response', resolve).on('error', reject).end(payload);
    });
  }
}

function authorization(token: string | undefined): { authorization?: string } {
  return token === undefined ? {} : { authorization: `Bearer ${token}` };
}

async function readResponse<Body>(response: IncomingMessage): Promise<ApiResponse<Body>> {
  const chunks: Buffer[] = [];
  for await (const chunk of response as AsyncIterable<Buffer>) {
    chunks.push(chunk);
  }
  const text = Buffer.concat(chunks).toString('utf8');
  const isJson = response.headers['content-type']?.includes('json') ?? false;
  return {
    status: response.statusCode ?? 0,
    headers: response.headers,
    body: (isJson && text !== '' ? JSON.parse(text) : text) as Body,
  };
}

async function* parsed<ApiObject>(
  lines: AsyncIterable<string>,
): AsyncGenerator<WatchEvent<ApiObject>> {
  for await (const line of lines) yield JSON.parse(line) as WatchEvent<ApiObject>;
}

async function* readLines(response: IncomingMessage, signal: AbortSignal): AsyncGenerator<string> {
  try {
    yield* createInterface({ input: response });
  } catch (error) {
    if (!signal.aborted) {
      throw error;
    }
  } finally {
    response.destroy();
  }
}
