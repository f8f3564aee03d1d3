import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import type { ApiClient, Method, RequestOptions } from '../../../harness/cluster/client.ts';
import type { ApiObject } from './objects.ts';
import type { ResponseStep, Step, WatchStep } from './transcript.ts';

export interface ApiResponse {
  readonly status: number;
  readonly body: ApiObject;
}

interface StepOptions {
  readonly headers?: Readonly<Record<string, string>>;
  /** The bearer token of the request. The default is the admin's token. */
  readonly token?: string;
  /** Selects the part of the body to compare. The default is the whole body. */
  readonly compare?: (body: ApiObject) => unknown;
  /** Also records the periodic bookmarks of a watch. */
  readonly bookmarks?: true;
  /** Sends the request without comparing the response, for setup that only one server needs. */
  readonly unrecorded?: true;
}

/** The timeout of a watch. A watch that never ends then fails its test case instead of blocking the whole suite. */
const MAX_WATCH_MS = 60_000;

/**
 * Sends one case's requests to one server and records the responses. A path is either absolute or relative to the
 * case's namespace, such as `leases/a`.
 */
export class RecordingClient {
  readonly namespace: string;
  readonly steps: Step[] = [];
  readonly #client: ApiClient;
  readonly #watches: Watch[] = [];

  constructor(client: ApiClient, namespace: string) {
    this.#client = client;
    this.namespace = namespace;
  }

  async get(path: string, options?: StepOptions): Promise<ApiResponse> {
    return this.send('GET', path, undefined, options);
  }

  /** A body that is a string is sent as it is. */
  async post(path: string, body: unknown, options?: StepOptions): Promise<ApiResponse> {
    return this.send('POST', path, body, options);
  }

  async put(path: string, body: unknown, options?: StepOptions): Promise<ApiResponse> {
    return this.send('PUT', path, body, options);
  }

  async delete(path: string, body?: unknown, options?: StepOptions): Promise<ApiResponse> {
    return this.send('DELETE', path, body, options);
  }

  async mergePatch(path: string, body: unknown, options?: StepOptions): Promise<ApiResponse> {
    return this.#patch('merge-patch', path, body, options);
  }

  async jsonPatch(path: string, body: unknown, options?: StepOptions): Promise<ApiResponse> {
    return this.#patch('json-patch', path, body, options);
  }

  async strategicPatch(path: string, body: unknown, options?: StepOptions): Promise<ApiResponse> {
    return this.#patch('strategic-merge-patch', path, body, options);
  }

  async send(
    method: Method,
    path: string,
    body?: unknown,
    options: StepOptions = {},
  ): Promise<ApiResponse> {
    const {
      status,
      headers,
      body: responseBody,
    } = await this.#client.request<ApiObject>(
      method,
      this.#absolute(path),
      body,
      requestOptions(options),
    );
    if (options.unrecorded !== true) {
      this.steps.push({
        request: `${method} ${path}`,
        ...responseFields(status, headers),
        body: options.compare ? options.compare(responseBody) : responseBody,
      });
    }
    return { status, body: responseBody };
  }

  /**
   * Opens a watch. Resolves once the response has started, so the watch sees every change that the caller makes
   * afterwards.
   */
  async watch(path: string, options: StepOptions = {}): Promise<Watch> {
    const watched = this.#absolute(`${path}${path.includes('?') ? '&' : '?'}watch=true`);
    const signal = AbortSignal.timeout(MAX_WATCH_MS);
    const sent = { ...requestOptions(options), signal };
    const response = await this.#client.open('GET', watched, undefined, sent);
    const { statusCode = 0, headers } = response;
    if (statusCode !== 200) throw new Error(`${path}: ${statusCode}`);
    const step: WatchStep = {
      request: `WATCH ${path}`,
      events: [],
      ...responseFields(statusCode, headers),
    };
    this.steps.push(step);
    const watch = new Watch(response, step, options);
    this.#watches.push(watch);
    return watch;
  }

  /** Closes all open watches. */
  close(): void {
    for (const watch of this.#watches) watch.close();
  }

  async #patch(
    type: string,
    path: string,
    body: unknown,
    options?: StepOptions,
  ): Promise<ApiResponse> {
    const headers = { 'content-type': `application/${type}+json`, ...options?.headers };
    return this.send('PATCH', path, body, { ...options, headers });
  }

  #absolute(path: string): string {
    return path.startsWith('/') ? path : collectionPath(this.namespace, path);
  }
}

/**
 * Builds the options of a request. The user agent is fixed, because the API server derives the field manager's name
 * from it.
 */
function requestOptions({ token, headers }: StepOptions): RequestOptions {
  return {
    ...(token !== undefined && { token }),
    headers: { 'user-agent': 'conformance/1', ...headers },
  };
}

function responseFields(
  status: number,
  headers: IncomingHttpHeaders,
): Omit<ResponseStep, 'request' | 'body'> {
  const { 'content-type': contentType, 'retry-after': retryAfter, warning } = headers;
  return {
    status,
    ...(contentType !== undefined && { contentType }),
    ...(retryAfter !== undefined && { retryAfter }),
    ...(warning !== undefined && { warning }),
  };
}

export interface WatchEvent {
  readonly type: string;
  readonly object: ApiObject;
}

interface WatchOptions {
  /** Selects the part of an object to compare. The default is the whole object. */
  readonly compare?: (object: ApiObject) => unknown;
  /** Whether to deliver periodic bookmarks too. */
  readonly bookmarks?: true;
}

/** An open watch. Its events are recorded as they are read. */
class Watch {
  readonly #response: IncomingMessage;
  readonly #step: WatchStep;
  readonly #events: AsyncGenerator<WatchEvent>;
  readonly #compare: WatchOptions['compare'];

  constructor(response: IncomingMessage, step: WatchStep, options: WatchOptions) {
    this.#response = response;
    this.#compare = options.compare;
    this.#step = step;
    this.#events = readEvents(response, options.bookmarks ?? false);
  }

  /** Reads up to and including the first matching event. */
  async until(fits: (event: WatchEvent) => boolean): Promise<WatchEvent> {
    for (;;) {
      const next = await this.#events.next();
      if (next.done === true) throw new Error(`${this.#step.request} ended early`);
      this.#record(next.value);
      if (fits(next.value)) return next.value;
    }
  }

  /** Reads this many events. */
  async take(count: number): Promise<void> {
    for (let taken = 0; taken < count; taken += 1) await this.until(() => true);
  }

  /** Reads until the server ends the watch. */
  async untilEnd(): Promise<void> {
    for await (const event of this.#events) this.#record(event);
    this.#step.ended = true;
  }

  close(): void {
    this.#response.destroy();
  }

  #record({ type, object }: WatchEvent): void {
    this.#step.events.push({ type, object: this.#compare?.(object) ?? object });
  }
}

/**
 * Parses the events of a watch. Periodic bookmarks arrive at unpredictable times, so they are skipped unless the test
 * case requests them. The bookmark that marks the end of the initial events is never skipped.
 */
async function* readEvents(
  response: IncomingMessage,
  bookmarks: boolean,
): AsyncGenerator<WatchEvent> {
  let rest = '';
  response.setEncoding('utf8');
  for await (const chunk of response as AsyncIterable<string>) {
    const lines = (rest + chunk).split('\n');
    rest = lines.pop() ?? '';
    for (const line of lines) {
      const event = JSON.parse(line) as WatchEvent;
      const isPromised = event.type !== 'BOOKMARK' || line.includes('k8s.io/initial-events-end');
      if (isPromised || bookmarks) yield event;
    }
  }
}

const apiPaths: Readonly<Record<string, string>> = {
  leases: '/apis/coordination.k8s.io/v1',
  'events.events.k8s.io': '/apis/events.k8s.io/v1',
};

/**
 * Turns `resource[/name...][?query]` into an absolute API path in the namespace. A resource without a known API group
 * is assumed to be in the core group.
 */
function collectionPath(namespace: string, path: string): string {
  const [resource = ''] = path.split(/[/?]/, 1);
  const plural = resource.split('.', 1)[0] ?? '';
  const rest = path.slice(resource.length);
  return `${apiPaths[resource] ?? '/api/v1'}/namespaces/${namespace}/${plural}${rest}`;
}
