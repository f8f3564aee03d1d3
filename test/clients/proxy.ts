import { once } from 'node:events';
import { Agent, createServer, request, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { eventually } from '../../harness/process/program.ts';

/**
 * The fault to inject into a request:
 *
 * - `refuse`: close the connection without forwarding the request.
 * - `stall`: neither forward the request nor respond.
 * - `lose-response`: forward the request, and close the connection when the sidecar responds.
 * - a promise: forward the request, and delay the response until the promise resolves.
 */
export type Fault = 'refuse' | 'stall' | 'lose-response' | Promise<unknown>;

export interface ProxiedRequest {
  readonly method: string;
  readonly url: URL;
  readonly connection: Socket;
  /** How the work has ended, according to a release. */
  readonly outcome: string;
  /** The HTTP status of the sidecar's response. Undefined until the sidecar has responded. */
  status?: number | undefined;
}

/** An HTTP proxy on loopback between a client and a sidecar. It records requests and injects faults. */
export class FaultProxy implements Disposable {
  readonly requests: ProxiedRequest[] = [];
  /** The URL of the sidecar. */
  target: string;
  faultFor: (request: ProxiedRequest) => Fault | undefined = () => undefined;
  readonly #agent = new Agent({ keepAlive: true });
  readonly #server = createServer((incoming, outgoing) => this.#forward(incoming, outgoing));

  private constructor(target: string) {
    this.target = target;
  }

  static async start(target: string): Promise<FaultProxy> {
    const proxy = new FaultProxy(target);
    // Disable the keep-alive timeout: closing an idle connection would be an unintended fault.
    proxy.#server.keepAliveTimeout = 0;
    await once(proxy.#server.listen(0, '127.0.0.1'), 'listening');
    return proxy;
  }

  /** A proxy that closes every connection. */
  static async broken(): Promise<FaultProxy> {
    const proxy = await FaultProxy.start('http://127.0.0.1');
    proxy.faultFor = () => 'refuse';
    return proxy;
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** For each of these HTTP methods, drops the response to the first request, except a process's registration. */
  loseFirstResponses(...methods: readonly string[]): void {
    const remaining = new Set(methods);
    this.faultFor = ({ method, url }) =>
      !url.pathname.startsWith('/processes/') && remaining.delete(method)
        ? 'lose-response'
        : undefined;
  }

  /** Returns the open connections that the sidecar treats as reserved, because of the requests that they have carried. */
  reservedConnections(): Set<Socket> {
    const isReserved = ({ method, url }: ProxiedRequest): boolean =>
      ['PUT', 'DELETE'].includes(method) || url.pathname === '/healthz';
    const reserved = new Set(this.requests.map(({ connection }) => connection));
    for (const each of this.requests) {
      if (!isReserved(each) || each.connection.destroyed) reserved.delete(each.connection);
    }
    return reserved;
  }

  /**
   * Imitates a rush, once the client has reserved so many connections. The sidecar then accepts no new connection, and
   * acquisitions occupy all that are not reserved.
   *
   * @param faultFor - for the requests on reserved connections
   */
  async startRush(
    connections: number,
    faultFor: FaultProxy['faultFor'] = () => undefined,
  ): Promise<void> {
    await eventually('reserved connections', () => this.reservedConnections().size >= connections);
    const served = this.reservedConnections();
    this.faultFor = (request) => (served.has(request.connection) ? faultFor(request) : 'stall');
  }

  /** Counts the successful responses to requests with this method. */
  successes(method: string): number {
    return this.requests.filter((each) => each.method === method && each.status === 200).length;
  }

  /**
   * Returns one sidecar URL for each request id that the client has used for the named lock, election or job. The
   * oldest id comes first.
   */
  claimsOf(name: string): string[] {
    const claims = this.requests
      .filter(({ method, url }) => method === 'POST' && url.searchParams.has('id'))
      .filter(({ url }) => url.pathname.split('/').map(decodeURIComponent).includes(name))
      .map(({ url }) => `${url.origin}${url.pathname}/${url.searchParams.get('id') ?? ''}`);
    return [...new Set(claims)];
  }

  [Symbol.dispose](): void {
    this.#server.close().closeAllConnections();
    this.#agent.destroy();
  }

  #forward(incoming: IncomingMessage, outgoing: ServerResponse): void {
    const { method = '', headers } = incoming;
    // Only the path is taken from the request, so nothing is ever forwarded to another host.
    const { pathname, search } = new URL(incoming.url ?? '', this.target);
    const record: ProxiedRequest = {
      method,
      url: new URL(this.target + pathname + search),
      connection: incoming.socket,
      outcome: String(headers['leasehold-outcome'] ?? 'done'),
    };
    this.requests.push(record);
    const fault = this.faultFor(record);
    if (fault === 'stall') return;
    if (fault === 'refuse') {
      outgoing.destroy();
      return;
    }
    const upstream = request(record.url, { method, headers, agent: this.#agent }, (response) => {
      record.status = response.statusCode;
      response.on('error', () => outgoing.destroy());
      if (fault === 'lose-response') {
        outgoing.destroy();
        return;
      }
      void Promise.resolve(fault).then(() => {
        response.pipe(outgoing.writeHead(response.statusCode ?? 500, response.headers));
      });
    });
    upstream.on('error', () => outgoing.destroy());
    outgoing.on('close', () => {
      if (!outgoing.writableFinished) upstream.destroy();
    });
    incoming.pipe(upstream);
  }
}

/**
 * Returns environment variables that set the given proxy as the HTTP proxy. Tests pass a proxy that closes every
 * connection, so a client that uses these variables fails.
 */
export function proxyVariables({ url }: FaultProxy): Record<string, string> {
  const { hostname, port } = new URL(url);
  const java = `-Dhttp.proxyHost=${hostname} -Dhttp.proxyPort=${port} -Dhttp.nonProxyHosts=`;
  return { HTTP_PROXY: url, http_proxy: url, NO_PROXY: '', no_proxy: '', JAVA_TOOL_OPTIONS: java };
}
