import { wallTimeOf } from '../../../../src/testing/virtual/host.ts';
import type { VirtualTime } from '../../../../src/testing/virtual/time.ts';
import type { CacheStall } from './cache-stall.ts';

/** One simulated API server, which may be down and has its own clock. */
export class ApiServer {
  up = true;
  /** The offset of the server's wall clock, in ms. */
  skew = 0;
  /** How far the server's watch cache lags behind etcd, in ms. */
  lag = 0;
  /** Set while the server's watch cache receives nothing from etcd. */
  cacheStall: CacheStall | undefined;
  /** Incremented on each restart. A request is lost if this number changes while the request is in flight. */
  incarnation = 0;
  /** The oldest resourceVersion in the watch cache. A watch from an older version ends with 410. */
  cachedSince = 0;
  /**
   * If true, the server responds with 403 to all ordinary users. This simulates a server that has not loaded its RBAC
   * rules yet.
   */
  forbids = false;
  readonly #watches = new Set<() => void>();

  /** Registers `cut` to be called when the server stops. Returns a function that unregisters `cut`. */
  onEnd(cut: () => void): () => void {
    this.#watches.add(cut);
    return () => void this.#watches.delete(cut);
  }

  /**
   * Starts the server.
   *
   * @param revision - the etcd revision at which the server's watch cache begins
   */
  start(revision: number): void {
    this.up = true;
    this.cachedSince = revision;
  }

  /** Stops the server. Requests and responses in flight are lost, and all watches break. */
  stop(): void {
    this.up = false;
    this.incarnation += 1;
    for (const cut of [...this.#watches]) cut();
    this.cacheStall = undefined;
  }
}

/** The API servers of the cluster, which share one etcd. */
export class ControlPlane {
  readonly servers: readonly ApiServer[] = [new ApiServer(), new ApiServer()];
  readonly #time: VirtualTime;
  #serving: ApiServer | undefined;

  constructor(time: VirtualTime) {
    this.#time = time;
  }

  /** The wall clock of the server that is handling the current request. */
  wall(): number {
    return wallTimeOf(this.#time) + (this.#serving?.skew ?? 0);
  }

  /** Runs `serve` synchronously with the clock of this server. */
  by<T>(server: ApiServer, serve: () => T): T {
    this.#serving = server;
    try {
      return serve();
    } finally {
      this.#serving = undefined;
    }
  }
}
