import { advice, type Advice } from '../../admin/output/advice.ts';
import { connectTo } from '../../client/connect.ts';
import { pause } from '../../util/clock.ts';
import { textOf } from '../../util/errors.ts';
import type { Cluster } from '../../kube/cluster.ts';
import { Transport } from '../../kube/transport/transport.ts';
import type { Leasehold } from '../../index.ts';
import { Diagnosis } from '../../inspect/diagnosis.ts';
import type { ServerFacts } from '../../inspect/facts.ts';
import {
  entriesOf,
  findServerLock,
  listServerLocks,
  serverLockSnapshot,
  placeholderSession,
} from '../../inspect/served.ts';
import type { Snapshot } from '../../inspect/snapshot.ts';
import type { LockView } from '../../inspect/views.ts';
import { leaseApi } from '../../kube/lease/lease-api.ts';
import type { LockSnapshot } from '../../lock-server/server/queries.ts';
import { recoveredBy } from '../../lock-server/server/partition-term.ts';
import { serviceNames } from '../../lock-server/server/service-names.ts';
import { warningPrinter } from '../../cli-runtime/connection-options.ts';
import { forwardingNetwork } from '../../cli-runtime/port-forwarding.ts';
import type {
  ServerSearchResult,
  ServerLockList,
  Row,
  ServedLockStatus,
  SubjectId,
} from '../shared/messages.ts';
import { countLiveServers, lockRow } from './rows.ts';
import { servedNames, servedSubject } from './subjects.ts';

interface ServedLock {
  readonly view: LockView;
  readonly advice: Advice[];
}

/** How long a query result is cached and shared between pages. */
const CACHE_TTL_MS = 1_000;
/**
 * How long a list of locks is cached. A list is cached for longer than a single lock, because listing puts more load on
 * the lock servers and the network.
 */
const LIST_CACHE_TTL_MS = 5_000;
/** Connections are closed after this long without a query. */
const IDLE_MS = 60_000;
const DEADLINE_MS = 3_000;
/** How long a search waits for each server. */
const SEARCH_TIMEOUT_MS = 1_500;
const MAX_SERVERS = 10;
const MAX_NAMES = 10;
const MAX_LOCKS = 100;

type Client = Pick<Leasehold, 'server' | 'close'>;

/** Queries the locks that lock servers keep in memory. Connects on demand, and disconnects when idle. */
export class LockServerQueries {
  readonly #cluster: Cluster;
  readonly #connect: (namespace: string) => Promise<Client>;
  readonly #snapshot: () => Snapshot;
  readonly #connected = new Map<string, { readonly client: Promise<Client>; forget: () => void }>();
  /** Recent results, keyed by query. */
  readonly #cache = new Map<string, Promise<unknown>>();

  /** @param snapshot - returns the current Leases */
  constructor(
    cluster: Cluster,
    snapshot: () => Snapshot,
    connect = (namespace: string): Promise<Client> => connectIn(cluster, namespace),
  ) {
    this.#cluster = cluster;
    this.#snapshot = snapshot;
    this.#connect = connect;
  }

  async page({
    namespace,
    lease,
  }: SubjectId): Promise<Partial<ServedLock> & { served: ServedLockStatus }> {
    const names = servedNames(lease);
    const service = this.#running(namespace).find(({ name }) => name === names?.server);
    if (!names || !service) {
      return { served: { problem: `lock server ${names?.server ?? lease} is not running` } };
    }
    try {
      const lock = await this.#lock(service, names.lock);
      return lock ? { ...lock, served: { row: rowOf(lock.view) } } : { served: {} };
    } catch (error) {
      return { served: { problem: textOf(error) } };
    }
  }

  /** Finds locks by exact name. A server that does not respond in time is omitted from this result. */
  async find(names: readonly string[]): Promise<ServerSearchResult> {
    const wanted = names.slice(0, MAX_NAMES);
    const results = await Promise.allSettled(
      this.#running()
        .slice(0, MAX_SERVERS)
        .map((service) =>
          Promise.race([
            Promise.all(wanted.map((name) => this.#lock(service, name))),
            pause(this.#cluster.clock, SEARCH_TIMEOUT_MS),
          ]),
        ),
    );
    const locks = results.flatMap((one) => (one.status === 'fulfilled' ? (one.value ?? []) : []));
    return {
      rows: locks.flatMap((lock) => (lock ? [rowOf(lock.view)] : [])),
      problems: results.flatMap((one) => (one.status === 'rejected' ? [textOf(one.reason)] : [])),
    };
  }

  async listLocks({ namespace, lease }: SubjectId): Promise<ServerLockList> {
    const nothing = { rows: [], total: 0, recovering: null };
    const service = this.#running(namespace).find((one) => one.lease === lease);
    if (!service) return nothing;
    try {
      return await this.#cached(`list ${namespace}/${lease}`, LIST_CACHE_TTL_MS, () =>
        this.#list(service),
      );
    } catch (error) {
      return { ...nothing, problem: textOf(error) };
    }
  }

  async close(): Promise<void> {
    await Promise.all([...this.#connected.keys()].map((namespace) => this.#disconnect(namespace)));
  }

  #running(namespace?: string): ServerFacts[] {
    const snapshot = this.#snapshot();
    return snapshot.facts
      .filter((one) => one.kind === 'server')
      .filter((one) => namespace === undefined || one.namespace === namespace)
      .filter((one) => countLiveServers(snapshot.view(one)) > 0);
  }

  async #lock({ namespace, name }: ServerFacts, lock: string): Promise<ServedLock | undefined> {
    const key = `lock ${JSON.stringify([namespace, name, lock])}`;
    const locksInfo = await this.#cached(key, CACHE_TTL_MS, async () => {
      const server = (await this.#client(namespace)).server(name);
      await server.reach(lock);
      return findServerLock(server, lock);
    });
    if (!locksInfo) return undefined;
    const { snapshot, locks } = this.#withSessions(namespace, name, [locksInfo]);
    const [facts] = locks;
    if (!facts) return undefined;
    const view = snapshot.view(facts);
    return { view, advice: advice(view, new Diagnosis(snapshot).of(facts), snapshot.at) };
  }

  async #list({ namespace, name }: ServerFacts): Promise<ServerLockList> {
    const server = (await this.#client(namespace)).server(name);
    const { partitions } = await server.reach();
    const {
      reported: locksInfo,
      total,
      recovering,
    } = await listServerLocks(server, partitions, MAX_LOCKS);
    const api = leaseApi(this.#cluster.transport, namespace, DEADLINE_MS);
    const ends = await Promise.all(
      recovering.map(async (partition) => {
        const read = await api.get(serviceNames(name).partition(partition));
        return read.kind === 'done' ? [recoveredBy(read.body)] : [];
      }),
    );
    const known = ends.flat();
    const until = known.length === 0 ? null : Math.max(...known);
    const { snapshot, locks } = this.#withSessions(namespace, name, locksInfo);
    return {
      rows: locks.map((one) => rowOf(snapshot.view(one))),
      total,
      recovering: recovering.length === 0 ? null : { parts: recovering.length, until },
    };
  }

  #withSessions(namespace: string, server: string, locksInfo: readonly LockSnapshot[]) {
    const { facts, at } = this.#snapshot();
    const sessions = new Map(
      facts
        .filter((one) => one.kind === 'session')
        .filter((one) => one.namespace === namespace)
        .map((one) => [one.lease, one]),
    );
    // If a session is missing from the snapshot, show it as live. The locks and the sessions were read at different
    // times, so the session may have just started or ended normally.
    for (const { session } of locksInfo.flatMap(entriesOf)) {
      if (!sessions.has(session)) sessions.set(session, placeholderSession(session, namespace, at));
    }
    return serverLockSnapshot(locksInfo, { namespace, server }, sessions, at);
  }

  /** Runs the query, or returns its cached result. The result is cached for `ttlMs` after it arrives. */
  #cached<Result>(key: string, ttlMs: number, query: () => Promise<Result>): Promise<Result> {
    const known = this.#cache.get(key);
    if (known) return known as Promise<Result>;
    const result = query();
    this.#cache.set(key, result);
    const forget = (): void => {
      this.#cluster.clock.schedule(ttlMs, () => this.#cache.delete(key));
    };
    result.then(forget, forget);
    return result;
  }

  #client(namespace: string): Promise<Client> {
    const end = (): void => void this.#disconnect(namespace);
    let connected = this.#connected.get(namespace);
    if (!connected) {
      connected = { client: this.#connect(namespace), forget: () => undefined };
      this.#connected.set(namespace, connected);
      // Forget a failed connection, so that the next query reconnects.
      connected.client.catch(end);
    }
    connected.forget();
    connected.forget = this.#cluster.clock.schedule(IDLE_MS, end);
    return connected.client;
  }

  /** Closes the lock server client of this namespace. Never rejects. */
  async #disconnect(namespace: string): Promise<void> {
    const connected = this.#connected.get(namespace);
    this.#connected.delete(namespace);
    connected?.forget();
    await connected?.client.then(
      (client) => client.close(),
      () => undefined,
    );
  }
}

/**
 * Creates a client with the dashboard's current credentials. Does not reload the kubeconfig, because the file may have
 * changed or may not contain this cluster.
 */
function connectIn(cluster: Cluster, namespace: string): Promise<Client> {
  // Give the client its own transport. Closing the client closes its transport, and the dashboard's transport must stay
  // open.
  const own = { ...cluster, namespace, transport: new Transport(cluster.access, cluster.clock) };
  const purpose = { networkOf: forwardingNetwork };
  return connectTo(() => Promise.resolve(own), { onEvent: warningPrinter() }, purpose);
}

function rowOf(view: LockView): Row {
  const { namespace, name, server = '' } = view;
  return lockRow(servedSubject(namespace, server, name), view);
}
