import { inspect } from 'node:util';
import {
  connect,
  type ConnectOptions,
  type Leasehold,
  type LeaseholdEvent,
} from '../../src/index.ts';
import type { Lease } from '../../src/protocol/lease.ts';
import { abandonedAttempts, isSessionRevoked } from '../../src/protocol/session-lease.ts';
import type { ClusterAccess } from './access.ts';
import { applicationKubeconfig } from './application.ts';
import type { Method } from './client.ts';
import type { RequestCounts } from './metrics.ts';
import { LONG_TTL, POLL_TIMEOUT_MS } from '../util/durations.ts';
import { SILENT_LOGGER } from '../util/silent-logger.ts';

/** A client, and the events that it has emitted so far. */
export interface Client {
  readonly leasehold: Leasehold;
  readonly events: LeaseholdEvent[];
  /** Resolves with the first event of this type, even if it was emitted before the call. */
  event<T extends LeaseholdEvent['type']>(type: T): Promise<Extract<LeaseholdEvent, { type: T }>>;
}

/**
 * Connects as an application user, unless the options name another kubeconfig. The long TTL tolerates a busy machine.
 */
export async function client(
  cluster: ClusterAccess,
  namespace: string,
  options: ConnectOptions = {},
): Promise<Client> {
  const events: LeaseholdEvent[] = [];
  const listeners = new Set<() => void>();
  const leasehold = await connect({
    kubeconfig: await applicationKubeconfig(cluster, namespace),
    namespace,
    ttl: LONG_TTL,
    logger: SILENT_LOGGER,
    ...options,
    onEvent: (event) => {
      events.push(event);
      for (const listener of listeners) listener();
    },
  });
  return {
    leasehold,
    events,
    event: (type) =>
      new Promise((resolve) => {
        const check = (): void => {
          const found = events.find((event) => event.type === type);
          if (!found) return;
          listeners.delete(check);
          resolve(found as never);
        };
        listeners.add(check);
        check();
      }),
  };
}

/** Sends requests to an API server, as its administrator. */
export interface Requester {
  request(method: Method, path: string, body?: unknown): Promise<{ status: number; body: unknown }>;
}

export function leasePath(namespace: string, name = ''): string {
  return `/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases${name === '' ? '' : `/${name}`}`;
}

export async function readLease(
  cluster: Requester,
  namespace: string,
  name: string,
): Promise<Lease | undefined> {
  const { status, body } = await cluster.request('GET', leasePath(namespace, name));
  return status === 200 ? (body as Lease) : undefined;
}

async function listLeases(cluster: Requester, namespace: string): Promise<Lease[]> {
  const { body } = await cluster.request('GET', leasePath(namespace));
  return (body as { items: Lease[] }).items;
}

export async function leaseNames(cluster: Requester, namespace: string): Promise<string[]> {
  return (await listLeases(cluster, namespace)).map((lease) => lease.metadata.name);
}

/**
 * Returns the names of the Leases that clients have left behind. On a busy machine, a write may have an unknown outcome.
 * Its client then abandons the attempt, and must revoke its session instead of deleting it. That session does not count.
 */
export async function leftoverLeases(cluster: Requester, namespace: string): Promise<string[]> {
  return (await listLeases(cluster, namespace))
    .filter((lease) => !(isSessionRevoked(lease) && abandonedAttempts(lease).size > 0))
    .map((lease) => lease.metadata.name);
}

/** Polls until the result satisfies the predicate. */
export async function until<T>(
  poll: () => Promise<T>,
  satisfies: (result: T) => boolean,
): Promise<T> {
  const deadline = performance.now() + POLL_TIMEOUT_MS;
  for (;;) {
    const result = await poll();
    if (satisfies(result)) return result;
    if (performance.now() > deadline) throw new Error(`a poll timed out with ${inspect(result)}`);
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
}

/** Maps in batches of 100, because 1,000 concurrent requests would time out on a busy machine. */
export async function inBatches<T, R>(
  all: readonly T[],
  act: (one: T) => Promise<R>,
): Promise<R[]> {
  const results: R[] = [];
  for (let from = 0; from < all.length; from += 100) {
    results.push(...(await Promise.all(all.slice(from, from + 100).map(act))));
  }
  return results;
}

/** The Lease requests that the API server has counted. */
export interface LeaseRequests {
  readonly counts: RequestCounts;
  /**
   * The maximum number of the counted Lease reads that may come from the API server itself, not from the test. The API
   * server renews its own Lease every ten seconds.
   */
  readonly readsOfServer: number;
}

/** Counts the Lease requests made while `work` runs. Polls the metrics until `arrived` returns true. */
export async function countLeaseRequests(
  cluster: ClusterAccess,
  work: () => Promise<void>,
  arrived: (counts: RequestCounts) => boolean,
): Promise<LeaseRequests> {
  const startedAt = performance.now();
  const before = await cluster.countRequests();
  await work();
  // The server counts a request shortly after it has sent the response.
  const counts = await until(async () => (await cluster.countRequests()).since(before), arrived);
  const readsOfServer = Math.floor((performance.now() - startedAt) / 10_000) + 1;
  return { counts, readsOfServer };
}
