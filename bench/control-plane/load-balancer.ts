import { once } from 'node:events';
import { createServer, type Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { createServingCertificate, LOOPBACK_NAMES } from '../../harness/cluster/certificates.ts';
import { CLEAR, FaultProxy } from '../../harness/cluster/fault-proxy.ts';
import type { Cluster } from '../../harness/cluster/server.ts';

const BLOCKED = { ...CLEAR, blocked: true };

/** A load balancer in front of the API server, which can lose its backend. */
export class LoadBalancer implements Disposable {
  /** What has arrived while it responded with 503. */
  readonly rejected = { requests: 0, connections: 0 };
  readonly url: string;
  readonly #proxy: FaultProxy;
  readonly #errorServer: Server;
  readonly #backendPort: number;

  private constructor(proxy: FaultProxy, errorServer: Server, backendPort: number) {
    this.url = `https://127.0.0.1:${proxy.port}`;
    this.#proxy = proxy;
    this.#errorServer = errorServer;
    this.#backendPort = backendPort;
    errorServer.on('connection', () => (this.rejected.connections += 1));
    errorServer.on('request', (_, response) => {
      this.rejected.requests += 1;
      response.writeHead(503).end('no healthy upstream');
    });
  }

  static async start(cluster: Cluster): Promise<LoadBalancer> {
    const { certificate, key } = await createServingCertificate(
      cluster.connection.authority,
      LOOPBACK_NAMES,
      'rsa',
    );
    const errorServer = createServer({ cert: certificate, key, keepAliveTimeout: 90_000 });
    await once(errorServer.listen(0, '127.0.0.1'), 'listening');
    const [{ port }] = cluster.apiServers;
    return new LoadBalancer(await FaultProxy.start([port]), errorServer, port);
  }

  /** Resets all connections, and responds with 503 until `recover()`. */
  reject(): void {
    this.#proxy.route([(this.#errorServer.address() as AddressInfo).port]);
  }

  recover(): void {
    this.#proxy.route([this.#backendPort]);
  }

  /** Silences for good the open connections, and those that are opened within `ms`. Later connections work. */
  async failOver(ms: number): Promise<void> {
    this.#proxy.set(BLOCKED, BLOCKED);
    await sleep(ms);
    this.#proxy.strand();
    this.#proxy.set(CLEAR, CLEAR);
  }

  [Symbol.dispose](): void {
    this.#proxy.close();
    this.#errorServer.close().closeAllConnections();
  }
}
