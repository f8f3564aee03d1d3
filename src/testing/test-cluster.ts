import { randomBytes } from 'node:crypto';
import { checkRuntime } from '../client/version.ts';
import { milliseconds, type Duration } from '../util/duration.ts';
import type { Entry } from '../protocol/entry.ts';
import type { Lease } from '../protocol/lease.ts';
import { leaseName, sessionPrefix } from '../protocol/lease-name.ts';
import { parseRecord, type LockRecord } from '../protocol/record.ts';
import type { LockServerHost as ServingHost } from '../lock-server/server/partition-host.ts';
import { serve } from '../lock-server/server/serve.ts';
import { serviceNames } from '../lock-server/server/service-names.ts';
import { partitionOf } from '../lock-server/server/messages.ts';
import type { Entry as ServedEntry } from '../lock-server/server/lock-state.ts';
import { ApiHandler } from './api-server/handler.ts';
import { TestProcess, type TestProcessOptions } from './test-process.ts';
import { DirectNetwork } from './virtual/direct-network.ts';
import { VirtualHost, wallTimeOf } from './virtual/host.ts';
import { VirtualTime } from './virtual/time.ts';
import { checkArguments, checkMethods } from '../util/arguments.ts';
import { CLUSTER_METHODS, NEW_CLUSTER } from './signatures.ts';

export interface TestClusterOptions {
  /**
   * The resourceVersion to start at. The default is 1. Pass `1763596440927791001n` to test with fencing tokens that
   * exceed 64 bits, as on some GKE clusters.
   */
  readonly initialResourceVersion?: bigint | string | undefined;
}

/** The location of a lock or an election. */
export interface Place {
  /** The namespace of the lock or election. If omitted, the namespace `default` is used. */
  readonly namespace?: string | undefined;
}

/** The location of a lock. */
export interface LockPlace extends Place {
  /** The service name of the lock servers. By default, the lock is stored in a Lease. */
  readonly server?: string | undefined;
}

/** The options of a simulated lock server process. The default `ttl` is 5 s, instead of 15 s in production. */
export interface TestServerOptions extends TestProcessOptions {
  /** The name of the lock server's process. The default is `<service>-server-<number>`. */
  readonly name?: string | undefined;
}

const SESSION_SUFFIX = /-[0-9a-f]{8}$/;
const CANDIDATE_SUFFIX = /_[0-9a-f]{8}$/;

/**
 * An in-memory cluster for the tests of an application. Time is virtual and moves only by {@link TestCluster.advance}.
 * Requests are handled immediately, so acquiring a free lock does not need time to advance. See `docs/guides/testing.md`.
 *
 * @example
 * ```ts
 * import { TestCluster } from 'leasehold/testing';
 *
 * const cluster = new TestCluster();
 * const [first, second] = [cluster.process('first'), cluster.process('second')];
 * await first.leasehold.lock('invoices').acquire();
 * const next = second.leasehold.lock('invoices').acquire();
 * first.crash();
 * await cluster.advance('20s');
 * await next;
 * cluster.holders('invoices'); // ['second']
 * ```
 */
export class TestCluster implements AsyncDisposable {
  static {
    checkMethods(this.prototype, 'a TestCluster', CLUSTER_METHODS);
  }

  /** The API server, for tests that send requests directly. */
  readonly handler: ApiHandler;
  readonly #time = new VirtualTime();
  readonly #processes = new Set<TestProcess>();
  readonly #network = new DirectNetwork();
  readonly #served: { service: string; namespace: string; host: ServingHost }[] = [];
  #servers = 0;

  /** @throws TypeError if `initialResourceVersion` is invalid */
  constructor(options: TestClusterOptions = {}) {
    checkRuntime();
    checkArguments('new TestCluster()', NEW_CLUSTER, [options]);
    this.handler = new ApiHandler({
      clock: new VirtualHost(this.#time),
      random: Math.random,
      tokenKey: randomBytes(16).toString('hex'),
      initialResourceVersion: options.initialResourceVersion,
    });
  }

  /** The virtual time in milliseconds since 1970, like `Date.now()`. It starts on 2026-01-01 at 00:16:40 UTC. */
  get now(): number {
    return wallTimeOf(this.#time);
  }

  /** Creates a simulated process with its own client. Also creates the process's namespace if it does not exist. */
  process(name: string, options: TestProcessOptions = {}): TestProcess {
    this.#makeNamespace(options.namespace ?? 'default');
    const { handler } = this;
    const deps = { handler, time: this.#time, network: this.#network };
    const process = new TestProcess(name, deps, options);
    this.#processes.add(process);
    return process;
  }

  /**
   * Starts a lock server for `leasehold.server(service)`, like the command `leasehold server`. Start two servers to
   * test a failover. To stop a server gracefully, close the client of the returned process.
   *
   * @throws LeaseholdError `INVALID_ARGUMENT` if the service name is invalid
   */
  server(service: string, options: TestServerOptions = {}): TestProcess {
    serviceNames(service);
    this.#servers += 1;
    const { name = `${service}-server-${this.#servers}`, ttl = '5s', ...others } = options;
    const process = this.process(name, { ...others, ttl });
    const { leasehold } = process;
    const { namespace } = leasehold;
    const onReady = (host: ServingHost): void =>
      void this.#served.push({ service, namespace, host });
    void serve(leasehold, service, { signal: new AbortController().signal, onReady });
    return process;
  }

  /**
   * Advances virtual time. Resolves when all timers that are due by then have run. Real timers, such as `setTimeout`,
   * and `Date` are not affected: see `docs/guides/testing.md#sleep-and-read-the-time`.
   *
   * @param duration - milliseconds, or a string such as `20s`
   */
  async advance(duration: Duration): Promise<void> {
    await this.#time.advance(milliseconds(duration, 'duration'));
  }

  /**
   * Advances virtual time until the promise is settled, and returns the promise's result. Time advances by ten minutes
   * at most.
   */
  async settled<T>(promise: Promise<T>): Promise<T> {
    return this.#time.settled(promise);
  }

  /**
   * Returns the names of the processes that hold a lock or semaphore, in order of acquisition. A crashed holder is
   * included until another process takes over.
   */
  holders(lock: string, place: LockPlace = {}): string[] {
    const served = [...(this.#servedLock(lock, place)?.holders ?? [])];
    if (place.server !== undefined) {
      return this.#owners(served.sort((a, b) => a.epoch - b.epoch || a.counter - b.counter));
    }
    const holders = [...(this.#record(lock, place)?.holders ?? [])];
    // Sort by fencing token. The holder that created the Lease has no token stored yet, so it sorts first.
    holders.sort((a, b) => Number((a.fence ?? 0n) - (b.fence ?? 0n)));
    return this.#owners(holders);
  }

  /** Returns the names of the processes that wait for a lock, in queue order. */
  waiters(lock: string, place: LockPlace = {}): string[] {
    const isServed = place.server !== undefined;
    const found = isServed ? this.#servedLock(lock, place) : this.#record(lock, place);
    return this.#owners(found?.queue ?? []);
  }

  /** The current leader. A crashed leader is returned until another candidate takes over. */
  leader(election: string, place: Place = {}): string | undefined {
    const holder = this.#lease(election, place)?.spec?.holderIdentity;
    return holder ? holder.replace(CANDIDATE_SUFFIX, '') : undefined;
  }

  /** Crashes all processes. */
  [Symbol.asyncDispose](): Promise<void> {
    for (const process of this.#processes) process.crash();
    this.handler.close();
    return Promise.resolve();
  }

  #makeNamespace(name: string): void {
    if (this.handler.store.get('namespaces', name)) return;
    const answer = this.handler.handle({
      method: 'POST',
      url: '/api/v1/namespaces',
      headers: {
        authorization: `Bearer ${this.handler.tokens.ofUser('admin')}`,
        'content-type': 'application/json',
      },
      body: JSON.stringify({ apiVersion: 'v1', kind: 'Namespace', metadata: { name } }),
    });
    if (answer.status !== 201)
      throw new TypeError(
        `cannot create namespace ${name}: check that its name is a valid DNS label`,
      );
  }

  #lease(name: string, { namespace = 'default' }: Place): Lease | undefined {
    const key = `${namespace}/${leaseName(name).lease}`;
    return this.handler.store.get('leases', key) as Lease | undefined;
  }

  #record(lock: string, place: Place): LockRecord | undefined {
    const lease = this.#lease(lock, place);
    return lease && parseRecord(lease);
  }

  /**
   * Returns the lock's state from the lock server that currently owns the lock's partition. That is the server with the
   * highest epoch. A crashed or paused server may still have a stale copy of the partition.
   */
  #servedLock(lock: string, { server, namespace = 'default' }: LockPlace) {
    const number = partitionOf(lock);
    return this.#served
      .filter((one) => one.service === server && one.namespace === namespace)
      .flatMap(({ host }) => host.partitions.filter((partition) => partition.number === number))
      .sort((a, b) => b.epoch - a.epoch)[0]
      ?.locks.get(lock);
  }

  #owners(entries: readonly (Entry | ServedEntry)[]): string[] {
    const sessions = entries.map((entry) => ('client' in entry ? entry.client : entry.session));
    return [...new Set(sessions.map((session) => this.#owner(session)))];
  }

  #owner(session: string): string {
    const prefix = session.replace(SESSION_SUFFIX, '');
    for (const { name } of this.#processes) if (sessionPrefix(name) === prefix) return name;
    return session;
  }
}
