import type { Clock } from '../../util/clock.ts';
import { AsyncSemaphore } from '../../util/async-semaphore.ts';
import { Admission, type ClientListStore } from './admission.ts';
import { Connection, type ConnectionOwner } from './connection.ts';
import type { MemoryBudget } from './memory-budget.ts';
import { PROTOCOL, type FromPartition, type AdminQuery } from './messages.ts';
import type { Channel, ChannelListener } from './network.ts';
import { Partition, type Limits } from './partition.ts';
import type { Clients } from './recovery-state.ts';
import type { Claim, ClientMessage, Hello, Hi, PartitionMessage } from './decode.ts';

/** A connection is closed if the client has not sent its credentials (the `hi` message) within this time. */
const HI_TIMEOUT_MS = 5_000;
/**
 * Maximum number of concurrent GETs of session Leases for authentication. It limits the load on the API server and on
 * this server.
 */
const MAX_CONCURRENT_READS = 8;
/** Number of checks for expired clients per TTL. */
const CHECKS_PER_TTL = 8;
/**
 * After a takeover of a partition, a lock stays withheld for the previous owner's waiters for at most this long. Live
 * clients report their locks to the new owner within this time. A waiter that reports later may be overtaken.
 */
const WAITER_RECOVERY_MS = 500;
/**
 * A client counts as inactive in a partition after this many TTLs without a lock request. The partition's Lease then
 * records exactly which locks the client has. If such a client is unreachable after a failover, it blocks only those
 * locks instead of the whole partition.
 */
const QUIET_TTLS = 2;
/**
 * After taking over a partition, the server watches the sessions of the previous owner's clients, to detect dead
 * clients. The watches start after this delay. Most clients report their locks sooner, and then need no watch.
 */
const WATCH_DELAY_MS = 50;
/**
 * After a pause of the server process, no client is expired for this long. The server needs this time to read the
 * heartbeats that arrived during the pause.
 */
const AFTER_PAUSE_MS = 1_000;

export interface HostOptions {
  readonly clock: Clock;
  /** How long the server keeps a client's locks after the client's last message, in ms. */
  readonly ttl: number;
  readonly limits: Limits & { readonly connections: number };
  readonly memory?: MemoryBudget;
  /**
   * Whether the secret belongs to the session. The promise rejects if the session's Lease cannot be read at the moment.
   */
  readonly isAuthentic: (session: string, uid: string, secret: string) => Promise<boolean>;
  /** Watches the session of a disconnected client, until the returned function is called. */
  readonly watchForDeath: (
    session: string,
    uid: string | undefined,
    onDead: () => void,
  ) => () => void;
  readonly handleQuery: (query: AdminQuery, host: LockServerHost) => unknown;
}

interface Client {
  readonly session: string;
  readonly uid: string;
  /** The sequence number of the client's latest connection. A new connection must have a higher number. */
  readonly number: number;
  connection: Connection | undefined;
  lastMessageAt: number;
  unwatch: () => void;
}

interface ServedPartition {
  readonly partition: Partition;
  /** Whether this process still owns the partition, by its own clock. */
  readonly isValid: () => boolean;
  readonly admission: Admission;
  /**
   * Aborted when the partition's recovery ends, or when the server stops serving the partition. Recovery is the phase
   * in which the previous owner's clients report their locks.
   */
  readonly recovery: AbortController;
}

/** The counters and gauges that are exported as metrics. */
export type HostStats = LockServerHost['stats'];

/** Manages the client connections of one server process, and routes their messages to the partitions that it owns. */
export class LockServerHost implements ConnectionOwner {
  readonly #options: HostOptions;
  readonly #connections = new Set<Connection>();
  /** Connections that are not authenticated yet, oldest first. */
  readonly #unauthenticated = new Set<Connection>();
  readonly #reads: AsyncSemaphore;
  readonly #clients = new Map<string, Client>();
  readonly #served = new Map<number, ServedPartition>();
  #isClosed = false;
  #checkedAt: number;
  #resumedAt = -Infinity;
  #cancelCheck: () => void = () => undefined;
  /**
   * Counters for metrics.
   *
   * - `refused`: the requests and connections that were rejected because of a limit.
   * - `forgotten`: the clients that the server has removed.
   * - `lost`: the locks that expired because their client sent nothing for a TTL.
   */
  readonly #counts = { granted: 0, refused: 0, forgotten: 0, lost: 0 };
  /**
   * No client is expired before this time. Clients may still rely on the TTL of a partition's previous owner, which can
   * be longer than this server's TTL.
   */
  #promisedUntil = -Infinity;

  constructor(options: HostOptions) {
    this.#options = options;
    this.#reads = new AsyncSemaphore(MAX_CONCURRENT_READS, options.clock);
    this.#checkedAt = options.clock.now();
    this.#scheduleExpiryCheck();
  }

  get stats() {
    const { partitions } = this;
    return {
      ...this.#counts,
      connections: this.#connections.size,
      clients: this.#clients.size,
      partitions: partitions.length,
      recovering: partitions.filter(({ isRecovering }) => isRecovering).length,
      locks: partitions.reduce((sum, { locks }) => sum + locks.size, 0),
      entries: partitions.reduce((sum, { entries }) => sum + entries, 0),
    };
  }

  get limits(): HostOptions['limits'] {
    return this.#options.limits;
  }

  get partitions(): readonly Partition[] {
    return [...this.#served.values()].map(({ partition }) => partition);
  }

  readonly accept = (channel: Channel): ChannelListener => {
    const { clock } = this.#options;
    const connection = new Connection(channel, this, clock);
    this.#connections.add(connection);
    this.#unauthenticated.add(connection);
    const limit = this.#exceededLimit();
    if (this.#isClosed) {
      connection.reject('the server is shutting down');
    } else if (limit !== undefined) {
      this.#counts.refused += 1;
      // At the limit, evict the oldest unauthenticated connection, so that idle connections cannot lock out clients.
      const [first = connection] = this.#unauthenticated;
      first.reject(`${limit}, which is the limit`);
    }
    return connection;
  };

  /**
   * Starts serving a partition. It begins in recovery, during which the previous owner's clients report their locks.
   *
   * @param awaited - the clients of the previous owner; undefined if they are unknown
   * @param recoverFor - ms until all locks granted by previous owners have expired
   * @returns the partition, and a signal `recovered` that aborts when the recovery has ended
   */
  begin(
    served: {
      readonly number: number;
      readonly epoch: number;
      readonly isValid: () => boolean;
      readonly list?: ClientListStore;
    },
    awaited: Clients | undefined,
    recoverFor: number,
    onFull: () => void,
  ): { readonly partition: Partition; readonly recovered: AbortSignal } {
    const { number, epoch, isValid, list } = served;
    const { clock, limits, ttl } = this.#options;
    const recovery = new AbortController();
    const admission = new Admission({
      number,
      clock,
      list,
      awaited: awaited?.keys(),
      quietAfterMs: QUIET_TTLS * ttl,
      connections: this.#connections,
      locksOf: (client) => partition.locksOf(client),
      dispatch: (connection, message) => {
        const client = this.#clientOf(connection);
        if (client) this.#dispatch(client, connection, partition, message);
      },
    });
    const partition: Partition = new Partition({
      number,
      epoch,
      awaited,
      limits,
      onFull,
      counts: this.#counts,
      isOutOfMemory: () =>
        this.#options.memory?.fitsAnotherLock(this.#connections.size, this.#entryBytes()) === false,
      wall: () => clock.wall(),
      send: this.#sendTo,
      onRecovered: () => {
        admission.recovered((client) => this.#clients.has(client));
        recovery.abort();
      },
    });
    this.#served.set(number, { partition, isValid, admission, recovery });
    for (const connection of this.#connections) {
      if (connection.session !== undefined && isValid()) {
        connection.send(['owns', number, epoch], 1 << number);
      }
    }
    this.#promisedUntil = Math.max(this.#promisedUntil, clock.now() + recoverFor);
    if (partition.isRecovering) this.#recover(partition, recoverFor, recovery.signal);
    return { partition, recovered: recovery.signal };
  }

  /**
   * Stops serving a partition.
   *
   * @returns the clients that have requested locks in it
   */
  end(partition: Partition): readonly string[] {
    const { number } = partition;
    const served = this.#served.get(number);
    if (served?.partition !== partition) return [];
    // Flush first: messages that were queued while we owned the partition are still valid.
    for (const connection of [...this.#connections]) connection.flush();
    served.recovery.abort();
    const clients = served.admission.end();
    this.#served.delete(number);
    for (const connection of this.#connections) {
      connection.attached &= ~(1 << number);
      connection.registered &= ~(1 << number);
      connection.hellos.delete(number);
      if (connection.session !== undefined) connection.send(['gone', number], 0);
    }
    return clients;
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelCheck();
    for (const { unwatch } of this.#clients.values()) unwatch();
    for (const connection of [...this.#connections]) connection.end();
  }

  onData(connection: Connection): void {
    const client = this.#clientOf(connection);
    if (client) client.lastMessageAt = this.#options.clock.now();
  }

  message(connection: Connection, message: ClientMessage): void {
    const { kind } = message;
    if (kind === 'hi') {
      if (connection.hasSentHi) connection.reject('the client has already sent its credentials');
      else void this.#authenticate(connection, message);
      return;
    }
    const client = this.#clientOf(connection);
    if (!client) {
      connection.reject('the first message must identify the client');
      return;
    }
    switch (kind) {
      case 'beat':
        this.#handleHeartbeat(connection, message.beat);
        break;
      case 'bye':
        this.#forget(client);
        break;
      case 'question':
        connection.send(['answer', message.id, this.#options.handleQuery(message.query, this)], 0);
        break;
      default:
        this.#route(client, connection, message);
    }
  }

  ownsAll(partitions: number): boolean {
    for (let rest = partitions; rest !== 0; rest &= rest - 1) {
      const lowest = 31 - Math.clz32(rest & -rest);
      if (this.#served.get(lowest)?.isValid() !== true) return false;
    }
    return true;
  }

  closed(connection: Connection): void {
    this.#connections.delete(connection);
    this.#unauthenticated.delete(connection);
    for (const { admission } of this.#served.values()) admission.closed(connection);
    const client = this.#clientOf(connection);
    if (!client) return;
    client.connection = undefined;
    const { session, uid } = client;
    if (!this.partitions.some((partition) => partition.has(session))) return;
    client.unwatch = this.#options.watchForDeath(session, uid, () => this.#onClientDeath(session));
  }

  /** Describes the limit that the current connections exceed, if any. */
  #exceededLimit(): string | undefined {
    const { limits, memory } = this.#options;
    const { size } = this.#connections;
    if (size > limits.connections)
      return `the server has ${String(limits.connections)} connections`;
    return memory?.fitsConnections(size, this.#entryBytes()) === false
      ? 'connections and locks use 100% of the memory budget of the server'
      : undefined;
  }

  #entryBytes(): number {
    let bytes = 0;
    for (const { partition } of this.#served.values()) bytes += partition.entryBytes;
    return bytes;
  }

  /** Returns the connection's client, unless the client has a newer connection. */
  #clientOf(connection: Connection): Client | undefined {
    if (connection.session === undefined) return undefined;
    const client = this.#clients.get(connection.session);
    return client?.connection === connection ? client : undefined;
  }

  async #authenticate(connection: Connection, hi: Hi): Promise<void> {
    const { protocol, session, uid, secret, connection: number } = hi;
    connection.hasSentHi = true;
    if (protocol !== PROTOCOL) {
      connection.reject(
        `the server speaks version ${String(PROTOCOL)} of the protocol, the client ${String(protocol)}`,
      );
      return;
    }
    const { clock, ttl } = this.#options;
    if (!(await this.#reads.acquire(ttl, undefined))) {
      connection.reject('too many clients are connecting at once');
      return;
    }
    try {
      const isAuthentic =
        !connection.isClosed && (await this.#options.isAuthentic(session, uid, secret));
      if (!isAuthentic)
        connection.reject(
          `session ${session} does not exist, or the client sent the wrong secret for it`,
        );
    } catch {
      connection.reject('the session of the client cannot be read from the API server');
    } finally {
      this.#reads.release();
    }
    if (connection.isClosed) return;
    const known = this.#clients.get(session);
    if (known && (known.uid !== uid || known.number >= number)) {
      connection.reject('this client has a newer connection');
      return;
    }
    known?.unwatch();
    const client = { session, uid, number, connection, lastMessageAt: clock.now() };
    this.#clients.set(session, { ...client, unwatch: () => undefined });
    connection.session = session;
    this.#unauthenticated.delete(connection);
    // Close the client's previous connection, so that its unread messages are never handled.
    known?.connection?.destroy();
    connection.send(['welcome', ttl], 0);
    for (const [number, { partition, isValid }] of this.#served) {
      if (isValid()) connection.send(['owns', number, partition.epoch], 1 << number);
    }
  }

  #route(client: Client, connection: Connection, message: PartitionMessage): void {
    const number = message.partition;
    const served = this.#served.get(number);
    // Ignore a message for a partition that this server no longer owns. The client is notified of that by a `gone`
    // message.
    if (!served) return;
    const isRegistered = ((connection.registered >> number) & 1) === 1;
    if (!isRegistered && !served.admission.admits(connection, client.session, message)) return;
    this.#dispatch(client, connection, served.partition, message);
  }

  #dispatch(
    { session }: Client,
    connection: Connection,
    partition: Partition,
    message: PartitionMessage,
  ): void {
    const number = message.partition;
    if (message.kind === 'hello') {
      this.#handleHello(session, connection, partition, message);
      return;
    }
    if (((connection.attached >> number) & 1) === 0) return;
    switch (message.kind) {
      case 'get':
      case 'try':
        partition.get(session, message, message.kind === 'try');
        break;
      case 'free':
        partition.free(session, message.id);
        break;
      case 'share':
        partition.downgrade(session, message.id);
    }
  }

  #handleHello(
    session: string,
    connection: Connection,
    partition: Partition,
    { partition: number, epoch, holds, waits, isLast }: Hello,
  ): void {
    if (epoch !== partition.epoch) return;
    const whole = connection.hellos.get(number) ?? { holds: [] as Claim[], waits: [] as Claim[] };
    whole.holds.push(...holds);
    whole.waits.push(...waits);
    if (whole.holds.length + whole.waits.length > this.#options.limits.ofClient) {
      connection.reject('the client holds and waits for too many locks');
      return;
    }
    if (!isLast) {
      connection.hellos.set(number, whole);
      return;
    }
    connection.hellos.delete(number);
    connection.attached |= 1 << number;
    partition.hello(session, whole.holds, whole.waits);
  }

  #handleHeartbeat(connection: Connection, beat: number): void {
    const partitions: [number, number][] = [];
    for (const [number, { partition, isValid }] of this.#served) {
      // Skip partitions that this server no longer owns. Otherwise `flush()` would close the connection, which other
      // partitions still use.
      if (((connection.attached >> number) & 1) === 1 && isValid()) {
        partitions.push([number, partition.epoch]);
      }
    }
    const all = partitions.reduce((bits, [number]) => bits | (1 << number), 0);
    connection.send(['beat', beat, partitions], all);
  }

  readonly #sendTo = (session: string, message: FromPartition): void => {
    const connection = this.#clients.get(session)?.connection;
    const [, number] = message;
    if (connection && ((connection.attached >> number) & 1) === 1)
      connection.send(message, 1 << number);
  };

  /**
   * Disconnects the client and frees its locks.
   *
   * @returns how many locks it held
   */
  #forget(client: Client): number {
    const { session } = client;
    if (this.#clients.get(session) !== client) return 0;
    this.#clients.delete(session);
    this.#counts.forgotten += 1;
    client.unwatch();
    client.connection?.destroy();
    return this.#forgetInPartitions(session);
  }

  /**
   * Schedules the end of the partition's recovery, the phase in which the previous owner's clients report their locks.
   * The recovery ends after `recoverFor` ms. It ends earlier once every client has either reported or been proven dead.
   */
  #recover(partition: Partition, recoverFor: number, signal: AbortSignal): void {
    const { clock, watchForDeath } = this.#options;
    let watched: (() => void)[] = [];
    const watch = (): void => {
      // Restart the session watches, now only for the clients that have not reported their locks yet. The number of
      // watches is limited. Stopping the unneeded watches makes room for clients that could not be watched before.
      for (const end of watched) end();
      watched = partition.awaited.map((session) =>
        watchForDeath(session, undefined, () => this.#onClientDeath(session)),
      );
    };
    const ends = [
      clock.schedule(recoverFor, () => partition.recovered()),
      clock.schedule(WATCH_DELAY_MS, watch),
      clock.schedule(WAITER_RECOVERY_MS, () => {
        partition.stopWithholdingForWaiters();
        watch();
      }),
    ];
    signal.addEventListener('abort', () => {
      for (const end of [...ends, ...watched]) end();
    });
  }

  /**
   * Releases the locks of a client whose session was revoked. A revoked session counts as proof of death. If a person
   * revokes the session of a live client, other clients may get the locks before that client notices.
   */
  #onClientDeath(session: string): void {
    const client = this.#clients.get(session);
    if (client) this.#forget(client);
    else this.#forgetInPartitions(session);
  }

  /**
   * Removes the client from all partitions.
   *
   * @returns how many locks it held
   */
  #forgetInPartitions(session: string): number {
    let held = 0;
    for (const { partition, admission } of this.#served.values()) {
      held += partition.forget(session);
      admission.forget(session);
    }
    return held;
  }

  #scheduleExpiryCheck(): void {
    const { clock, ttl } = this.#options;
    const interval = ttl / CHECKS_PER_TTL;
    this.#cancelCheck = clock.schedule(interval, () => {
      const now = clock.now();
      if (now - this.#checkedAt > 2 * interval) this.#resumedAt = now;
      this.#checkedAt = now;
      if (now - this.#resumedAt >= AFTER_PAUSE_MS) this.#expireSilentClients(now);
      this.#scheduleExpiryCheck();
    });
  }

  #expireSilentClients(now: number): void {
    for (const connection of [...this.#unauthenticated]) {
      if (!connection.hasSentHi && now - connection.since >= HI_TIMEOUT_MS) connection.destroy();
    }
    if (now < this.#promisedUntil) return;
    for (const client of [...this.#clients.values()]) {
      if (now - client.lastMessageAt >= this.#options.ttl)
        this.#counts.lost += this.#forget(client);
    }
  }
}
