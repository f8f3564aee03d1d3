import type { Agent, ClientRequest } from 'node:http';
import { asError, LeaseholdError } from '../../util/errors.ts';
import { isIP } from 'node:net';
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
  /** The name in the certificate, unless the TLS settings have another one; empty for an IP address. */
  readonly servername: string;
}

/** The address of the API server, and what every request to it needs. */
export class Endpoint {
  readonly secure: boolean;
  readonly address: Address;
  readonly #access: ClusterAccess;
  readonly #clock: Clock;
  readonly #prefix: string;
  /** Of the last request. */
  #headers: RequestHeaders = {};

  constructor(access: ClusterAccess, clock: Clock) {
    const url = new URL(access.server);
    this.secure = url.protocol === 'https:';
    this.#access = access;
    this.#clock = clock;
    const host = url.hostname.replace(/^\[|\]$/g, '');
    this.address = {
      host,
      port: Number(url.port) || (this.secure ? 443 : 80),
      // A final dot only matters for DNS.
      servername: isIP(host) === 0 ? host.replace(/\.$/, '') : '',
    };
    this.#prefix = (access.forwarding ? url.origin : '') + url.pathname.replace(/\/$/, '');
  }

  /** The path of a request, with the prefix in the server's address, if any. */
  path(path: string, query: string): string {
    return `${this.#prefix}${path}?${query}`;
  }

  /**
   * The headers of every request. Returns an Error if there are no credentials before the deadline, as a plugin may hang
   * or wait for the user.
   *
   * @param refused - whether the server has refused the last credentials (401), so that new ones are needed
   * @param deadline - milliseconds from now
   */
  async headers(
    refused: boolean,
    deadline: number,
    signal: AbortSignal | undefined,
  ): Promise<RequestHeaders | Error> {
    const given = this.#given(refused);
    if (!(given instanceof Promise)) return given;
    const { promise, resolve } = Promise.withResolvers<Error>();
    const abort = (): void => resolve(new Error('aborted'));
    const cancel = this.#clock.schedule(deadline, () =>
      resolve(new LeaseholdError('CONFIGURATION', PLUGIN_TIMEOUT)),
    );
    signal?.addEventListener('abort', abort, { once: true });
    if (signal?.aborted) abort();
    const headers = await Promise.race([given, promise]);
    cancel();
    signal?.removeEventListener('abort', abort);
    return headers;
  }

  /** Reports the status of a response. A success ends the backoff of a credential plugin. */
  onStatus(status: number): void {
    if (status >= 200 && status < 300) this.#access.onAccepted?.();
  }

  call(method: string, path: string, headers: RequestHeaders, agent: Agent): ClientRequest {
    const options = { ...this.address, agent, method, path, headers };
    return this.secure ? builtins.https.request(options) : builtins.http.request(options);
  }

  /** Without a promise if the credentials are at hand, as in a Pod. */
  #given(refused: boolean): RequestHeaders | Error | Promise<RequestHeaders | Error> {
    try {
      const authorization = this.#access.authorization(refused);
      if (!(authorization instanceof Promise)) return this.#with(authorization);
      return authorization.then((given) => this.#with(given)).catch(asError);
    } catch (error) {
      return asError(error);
    }
  }

  #with(authorization: string | undefined): RequestHeaders {
    // Read after the credentials, as both may have changed.
    const { headers: more, forwarding } = this.#access;
    if (!more && authorization !== undefined && this.#headers.authorization === authorization) {
      return this.#headers;
    }
    const headers: RequestHeaders = {
      accept: 'application/json',
      'user-agent': USER_AGENT,
      ...more,
      ...forwarding,
      ...(authorization === undefined ? {} : { authorization }),
    };
    // A line break would begin another header.
    for (const [name, value] of Object.entries(headers)) {
      if ([value].flat().some((text) => /[^\t\x20-\x7e\x80-\xff]/.test(text))) {
        throw new Error(`the header ${name} has a character that it cannot have`);
      }
    }
    this.#headers = headers;
    return headers;
  }
}
