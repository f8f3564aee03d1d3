import type { KeyPair } from '../../../harness/cluster/certificates.ts';
import { ApiClient } from '../../../harness/cluster/client.ts';
import type { Cluster } from '../../../harness/cluster/server.ts';

const EVERY_MS = 2_000;
/** client-go's timeout for a handshake. */
const TIMEOUT_MS = 10_000;
const PATH = '/api/v1/namespaces/default/configmaps';

export interface BystanderRequest {
  readonly isServed: boolean;
  readonly ms: number;
}

/** Another user of the cluster. Like kubectl, it makes a full handshake for each request. */
export class Bystander implements Disposable {
  readonly #cluster: Cluster;
  readonly #credentials: KeyPair;
  readonly #requests: Promise<BystanderRequest>[] = [];
  #timer: NodeJS.Timeout | undefined;
  /** When a request last failed, on the clock of `performance.now()`. */
  failedAt = 0;

  private constructor(cluster: Cluster, credentials: KeyPair) {
    this.#cluster = cluster;
    this.#credentials = credentials;
  }

  static async create(cluster: Cluster): Promise<Bystander> {
    // An administrator would be exempt from flow control.
    await cluster.grant('default', { kind: 'User', name: 'bystander' }, [
      { apiGroups: [''], resources: ['configmaps'], verbs: ['list'] },
    ]);
    return new Bystander(cluster, await cluster.clientCertificate('bystander'));
  }

  start(): void {
    const send = (): void => void this.#requests.push(this.#request());
    send();
    this.#timer = setInterval(send, EVERY_MS);
  }

  /** Waits for the requests in flight, and returns all requests in the order in which they were sent. */
  finish(): Promise<BystanderRequest[]> {
    clearInterval(this.#timer);
    return Promise.all(this.#requests);
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }

  async #request(): Promise<BystanderRequest> {
    const client = new ApiClient(this.#cluster.url, this.#cluster.ca, this.#credentials);
    const sentAt = performance.now();
    const isServed = await client
      .expect('GET', PATH, undefined, { timeoutMilliseconds: TIMEOUT_MS })
      .then(
        () => true,
        () => false,
      );
    client.closeConnections();
    if (!isServed) this.failedAt = performance.now();
    return { isServed, ms: performance.now() - sentAt };
  }
}
