import type { Clock } from '../../util/clock.ts';
import { AsyncSemaphore } from '../../util/async-semaphore.ts';
import { Connection, type ConnectionOwner } from './connection.ts';
import type { MemoryBudget } from './memory-budget.ts';
import { PROTOCOL, type FromPartition, type AdminQuery } from './messages.ts';
import type { Channel, ChannelListener } from './network.ts';
import type { Partition, Limits } from './partition.ts';
import { ServedPartitions } from './served-partitions.ts';
import type { ClientMessage, Hi } from './decode.ts';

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

/** The counters and gauges that are exported as metrics. */
export type HostStats = LockServerHost['stats'];

/** Manages the clients of one server process: it accepts and authenticates their connections, and expires them. */
export class LockServerHost implements ConnectionOwner {
  readonly served: ServedPartitions;
  readonly #options: HostOptions;
  readonly #connections = new Set<Connection>();
  /** Connections that are not authenticated yet, oldest first. */
  readonly #unauthenticated = new Set<Connection>();
  readonly #reads: AsyncSemaphore;
  readonly #clients = new Map<string, Client>();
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

  constructor(options: HostOptions) {
    this.#options = options;
    this.#reads = new AsyncSemaphore(MAX_CONCURRENT_READS, options.clock);
    this.served = new ServedPartitions(options, {
      connections: this.#connections,
      counts: this.#counts,
      sessionOf: (connection) => this.#clientOf(connection)?.session,
      knows: (session) => this.#clients.has(session),
      send: this.#sendTo,
      onClientDeath: (session) => this.#onClientDeath(session),
    });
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
    return this.served.partitions;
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
        this.served.handleHeartbeat(connection, message.beat);
        break;
      case 'bye':
        this.#forget(client);
        break;
      case 'question':
        connection.send(['answer', message.id, this.#options.handleQuery(message.query, this)], 0);
        break;
      default:
        this.served.route(client.session, connection, message);
    }
  }

  ownsAll(partitions: number): boolean {
    return this.served.ownsAll(partitions);
  }

  closed(connection: Connection): void {
    this.#connections.delete(connection);
    this.#unauthenticated.delete(connection);
    this.served.closed(connection);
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
    if (size > limits.connections) return `the server has ${limits.connections} connections`;
    return memory?.fitsConnections(size, this.served.entryBytes()) === false
      ? 'connections and locks use 100% of the memory budget of the server'
      : undefined;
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
        `the server speaks version ${PROTOCOL} of the protocol, the client ${protocol}`,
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
    this.served.announceTo(connection);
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
    return this.served.forget(session);
  }

  /**
   * Releases the locks of a client whose session was revoked. A revoked session counts as proof of death. If a person
   * revokes the session of a live client, other clients may get the locks before that client notices.
   */
  #onClientDeath(session: string): void {
    const client = this.#clients.get(session);
    if (client) this.#forget(client);
    else this.served.forget(session);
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
    if (now < this.served.promisedUntil) return;
    for (const client of [...this.#clients.values()]) {
      if (now - client.lastMessageAt >= this.#options.ttl)
        this.#counts.lost += this.#forget(client);
    }
  }
}
