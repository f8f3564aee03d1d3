import type { Agent, ClientRequest, RequestOptions } from 'node:http';
import { asError, LeaseholdError } from '../../util/errors.ts';
import { builtins } from '../../util/builtins.ts';
import type { Clock } from '../../util/clock.ts';
import type { ClusterAccess } from './sockets.ts';

const USER_AGENT = 'leasehold';
const PLUGIN_TIMEOUT =
  'the credential plugin returned no credentials before the deadline; it may be waiting for you to log in again';

export type RequestHeaders = Readonly<Record<string, string | string[]>>;

interface Address {
  readonly host: string;
  readonly port: number;
  /** The TLS server name, unless the TLS settings override it; empty for an IP address. */
  readonly servername: string;
}

/** The address of the API server, and the headers that all requests share. */
export class Endpoint {
  readonly secure: boolean;
  readonly address: Address;
  readonly #access: ClusterAccess;
  readonly #clock: Clock;
  readonly #prefix: string;
  /** The headers of the last request, reused until the credentials change. */
  #headers: RequestHeaders = {};
  #isAgentReplaced = false;

  constructor(access: ClusterAccess, clock: Clock) {
    const url = new URL(access.server);
    this.secure = url.protocol === 'https:';
    this.#access = access;
    this.#clock = clock;
    const host = url.hostname.replace(/^\[|\]$/g, '');
    this.address = {
      host,
      port: Number(url.port) || (this.secure ? 443 : 80),
      // Strip a trailing dot: it matters for DNS resolution, but is not part of the TLS server name.
      servername: builtins.net.isIP(host) === 0 ? host.replace(/\.$/, '') : '',
    };
    this.#prefix = (access.forwarding ? url.origin : '') + url.pathname.replace(/\/$/, '');
  }

  /** Builds the path and query of a request. If the server URL has a path prefix, it is prepended. */
  path(path: string, query: string): string {
    return `${this.#prefix}${path}?${query}`;
  }

  /**
   * Returns the headers for a request, or an Error if no credentials are available before the deadline. The deadline is
   * needed because a credential plugin may hang or wait for the user.
   *
   * @param refused - whether the server has rejected the last credentials (401), so that new credentials are needed
   * @param deadline - milliseconds from now
   */
  async headers(
    refused: boolean,
    deadline: number,
    signal: AbortSignal | undefined,
  ): Promise<RequestHeaders | Error> {
    const resolved = this.#resolveHeaders(refused);
    if (!(resolved instanceof Promise)) return resolved;
    const { promise, resolve } = Promise.withResolvers<Error>();
    const abort = (): void => resolve(new Error('aborted'));
    const cancel = this.#clock.schedule(deadline, () =>
      resolve(new LeaseholdError('CONFIGURATION', PLUGIN_TIMEOUT)),
    );
    signal?.addEventListener('abort', abort, { once: true });
    if (signal?.aborted) abort();
    const headers = await Promise.race([resolved, promise]);
    cancel();
    signal?.removeEventListener('abort', abort);
    return headers;
  }

  /** Called with the HTTP status of each response. A 2xx resets the backoff of the credential plugin. */
  onStatus(status: number): void {
    if (status >= 200 && status < 300) this.#access.onAccepted?.();
  }

  call(method: string, path: string, headers: RequestHeaders, agent: Agent): ClientRequest {
    return this.#request({ ...this.address, agent, method, path, headers });
  }

  /**
   * Prefers `https.request`, which tracing instruments. But packages such as `global-agent` patch that function to
   * replace the agent, and with it the cluster's certificates and proxy. Those are bypassed.
   */
  #request(options: RequestOptions): ClientRequest {
    if (!this.#isAgentReplaced) {
      const call = (this.secure ? builtins.https : builtins.http).request(options);
      if (Reflect.get(call, 'agent') === options.agent) return call;
      this.#isAgentReplaced = true;
      call.on('error', () => undefined).destroy();
    }
    const protocol = this.secure ? 'https:' : 'http:';
    return new builtins.http.ClientRequest({ ...options, protocol });
  }

  /** Returns the headers synchronously if the credentials are available, as they are in a Pod. */
  #resolveHeaders(refused: boolean): RequestHeaders | Error | Promise<RequestHeaders | Error> {
    try {
      const authorization = this.#access.authorization(refused);
      if (!(authorization instanceof Promise)) return this.#buildHeaders(authorization);
      return authorization.then((resolved) => this.#buildHeaders(resolved)).catch(asError);
    } catch (error) {
      return asError(error);
    }
  }

  #buildHeaders(authorization: string | undefined): RequestHeaders {
    // Read these headers only after the credentials, because obtaining credentials may reload the kubeconfig.
    const { headers: impersonation, forwarding } = this.#access;
    if (
      !impersonation &&
      authorization !== undefined &&
      this.#headers.authorization === authorization
    ) {
      return this.#headers;
    }
    const headers: RequestHeaders = {
      accept: 'application/json',
      'user-agent': USER_AGENT,
      ...impersonation,
      ...forwarding,
      ...(authorization === undefined ? {} : { authorization }),
    };
    // Reject invalid characters: a line break would inject another header.
    for (const [name, value] of Object.entries(headers)) {
      if ([value].flat().some((text) => /[^\t\x20-\x7e\x80-\xff]/.test(text))) {
        throw new Error(`the header ${name} contains an invalid character`);
      }
    }
    this.#headers = headers;
    return headers;
  }
}
