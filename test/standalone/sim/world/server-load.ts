import type { LeasePatch } from '../../../../src/kube/lease/lease-api.ts';
import type { SentRequest } from './network.ts';
import type { World } from './world.ts';

/** What a request costs the API server, in ms. */
export interface RequestCosts {
  /** CPU time, for which all requests queue. A write needs it for each try. */
  readonly readMs: number;
  readonly writeMs: number;
  /** The time of a transaction in etcd, which needs no CPU. */
  readonly commitMs: number;
}

/**
 * An API server whose requests take time. Like the real one, it reads a Lease, computes the update, and stores it only
 * if the Lease is unchanged. Otherwise it starts again without a backoff, unless the request names a resourceVersion.
 */
export class ServerLoad {
  /** The transactions that tried to update each Lease, as in the metric `etcd_requests_total`. */
  readonly tries = new Map<string, number>();
  readonly #world: World;
  readonly #costs: RequestCosts;
  #idleAt = 0;

  constructor(world: World, costs: RequestCosts = { readMs: 0.5, writeMs: 2, commitMs: 1 }) {
    this.#world = world;
    this.#costs = costs;
  }

  /** Calls `serve` at the moment at which the request takes effect, or fails. */
  admit(request: SentRequest, serve: () => void): void {
    const { readMs, writeMs, commitMs } = this.#costs;
    const { verb } = request;
    if (verb === 'patch' || verb === 'replace') this.#update(request, serve);
    else if (verb === 'create' || verb === 'remove') this.#after(writeMs, commitMs, serve);
    else this.#after(readMs, 0, serve);
  }

  #update(request: SentRequest, serve: () => void): void {
    const { name, body } = request;
    const version = (): string | undefined =>
      this.#world.store.peek(name)?.metadata.resourceVersion;
    const read = version();
    const required = (body as Partial<LeasePatch>).metadata?.resourceVersion;
    if (read !== undefined && (required ?? read) === read) {
      this.tries.set(name, (this.tries.get(name) ?? 0) + 1);
    }
    this.#after(this.#costs.writeMs, this.#costs.commitMs, () => {
      if (required === undefined && version() !== read) this.#update(request, serve);
      else serve();
    });
  }

  #after(cpuMs: number, waitMs: number, task: () => void): void {
    const { time } = this.#world;
    this.#idleAt = Math.max(this.#idleAt, time.now) + cpuMs;
    time.schedule(this.#idleAt - time.now + waitMs, task);
  }
}
