import { soon } from '../../util/soon.ts';
import { parseResponse } from '../../kube/transport/response.ts';
import type { Outcome } from '../../kube/outcome.ts';
import type { KubeRequest, Requests } from '../../kube/transport/requests.ts';
import type { WatchStream } from '../../kube/informer/watch-stream.ts';
import type { ApiHandler } from '../api-server/handler.ts';
import type { ApiAnswer, WatchAnswer } from '../api-server/api-request.ts';
import type { VirtualHost } from './host.ts';
import { renew } from './renewal.ts';
import { VirtualStream } from './stream.ts';
import { encodeBody } from '../../kube/transport/request-body.ts';

const DEFAULT_DEADLINE_MS = 10_000;

/**
 * Sends the requests of one simulated process to an in-memory API server. Requests take no virtual time. While the
 * process is disconnected, each request times out at its deadline.
 */
export class DirectRequests implements Requests {
  readonly #client: DirectClient;
  readonly #host: VirtualHost;
  readonly #watches = new Set<VirtualStream>();

  constructor(handler: ApiHandler, host: VirtualHost, token: string) {
    this.#client = new DirectClient(handler, token);
    this.#host = host;
  }

  request<T>(request: KubeRequest): Promise<Outcome<T>> {
    const { deadline = DEFAULT_DEADLINE_MS, signal, query } = request;
    const limited = { ...request, query: { ...query, timeout: `${deadline}ms` } };
    request.onSent?.();
    return this.#exchange(deadline, signal, () => this.#client.request<T>(limited));
  }

  openWatch(
    path: string,
    query: Readonly<Record<string, string>>,
    deadline: number,
    signal: AbortSignal,
  ): Promise<Outcome<WatchStream>> {
    return this.#exchange(deadline, signal, () =>
      this.#client.watch<WatchStream>(path, query, (response) => {
        return { kind: 'done', body: this.#follow(response), status: 200, serverTime: undefined };
      }),
    );
  }

  /** Resets the connections of all open watches. */
  breakWatches(): void {
    for (const watch of this.#watches) {
      this.#host.run(() => watch.destroy(new Error('the connection was reset')));
    }
  }

  /** Closes all watches silently. Called when the simulated process has crashed. */
  close(): void {
    for (const watch of this.#watches) watch.close();
  }

  #exchange<T>(
    deadline: number,
    signal: AbortSignal | undefined,
    send: () => Outcome<T>,
  ): Promise<Outcome<T>> {
    const host = this.#host;
    return new Promise((resolve) => {
      const settle = (outcome: Outcome<T>): void => {
        cancelDeadline();
        signal?.removeEventListener('abort', abort);
        resolve(outcome);
      };
      const abort = (): void => settle(unknown('aborted'));
      const cancelDeadline = host.schedule(deadline, () =>
        settle(unknown('no response before the deadline')),
      );
      signal?.addEventListener('abort', abort, { once: true });
      host.run(() => {
        if (signal?.aborted) abort();
        else if (!host.cut) settle(send());
      });
    });
  }

  #follow(response: WatchAnswer): WatchStream {
    const stream = new VirtualStream(() => {
      this.#watches.delete(stream);
      end();
    });
    // Deliver watch events asynchronously, as a network would. A write then returns before its watch event arrives.
    const deliver = (task: () => void): void => {
      soon(() => {
        if (!this.#host.cut) this.#host.run(task);
      });
    };
    this.#watches.add(stream);
    const end = response.open({
      write: (line) => deliver(() => stream.push(line)),
      end: () => deliver(() => stream.finish()),
    });
    return stream;
  }
}

function unknown(message: string): Outcome<never> {
  return { kind: 'unknown', sent: true, error: new Error(message), retryAfter: undefined };
}

/** Passes requests of one user to an API server in the same process. */
export class DirectClient {
  readonly #handler: ApiHandler;
  readonly #token: string;

  constructor(handler: ApiHandler, token: string) {
    this.#handler = handler;
    this.#token = token;
  }

  request<T>(request: KubeRequest): Outcome<T> {
    const { method, path, query, body, contentType } = request;
    const wall = this.#handler.wall();
    const renewed = renew(this.#handler.store, request, wall);
    if (renewed) {
      const serverTime = wall - (wall % 1_000);
      return { kind: 'done', body: renewed as T, status: 200, serverTime };
    }
    const response = this.#handler.handle({
      method,
      url: `${path}?${new URLSearchParams({ ...query }).toString()}`,
      headers: this.#headers(contentType),
      ...(body === undefined ? {} : { body: encodeBody(body, contentType) }),
    });
    return outcomeOf<T>(response);
  }

  /** @param follow - creates the stream of an opened watch */
  watch<T>(
    path: string,
    query: Readonly<Record<string, string>>,
    follow: (response: WatchAnswer) => Outcome<T>,
  ): Outcome<T> {
    const url = `${path}?${new URLSearchParams(query).toString()}`;
    const response = this.#handler.handle({ method: 'GET', url, headers: this.#headers() });
    return 'open' in response ? follow(response) : outcomeOf<T>(response);
  }

  #headers(contentType = 'application/json'): Record<string, string> {
    return {
      accept: 'application/json',
      authorization: `Bearer ${this.#token}`,
      'content-type': contentType,
      'user-agent': 'leasehold',
    };
  }
}

function outcomeOf<T>(response: ApiAnswer): Outcome<T> {
  const body = 'body' in response ? response.body : '';
  return parseResponse<T>(
    response.status,
    { date: String(response.headers.date) },
    Buffer.from(body),
  );
}
