import type { Clock } from '../../util/clock.ts';
import { onNextTick } from '../../util/soon.ts';
import type { LockHashes } from './recovery-state.ts';
import type { Connection } from './connection.ts';
import { MAX_LOCKS_PER_CLIENT } from './messages.ts';
import { ClientRegistry, type ClientList } from './client-registry.ts';
import type { PartitionMessage } from './decode.ts';

/**
 * Stores the list of a partition's clients in the partition's Lease. The next server that owns the partition reads the
 * list to learn who may hold locks.
 */
export interface ClientListStore {
  /** The client list in the Lease right after this server's takeover write. */
  readonly names: ClientList;
  /**
   * Replaces the stored client list, and retries until the write is confirmed. Never rejects.
   *
   * @returns false if the Lease now has no list, and this server will not write another
   */
  write(names: ClientList, signal: AbortSignal): Promise<boolean>;
}

export interface AdmissionOptions {
  readonly number: number;
  readonly clock: Clock;
  /** If undefined, the Lease has no client list, and all clients are admitted immediately. */
  readonly list: ClientListStore | undefined;
  /** The clients of the server that owned the partition before; undefined if they are unknown. */
  readonly awaited: Iterable<string> | undefined;
  /**
   * The minimum interval between checks for inactive ("quiet") clients, in ms. A client is inactive if it has requested
   * no lock since the previous check. Its entry in the partition's Lease then changes from "may hold any lock" to a
   * list of its current locks.
   *
   * The interval adapts at each check. It doubles if an inactive client has become active again, and halves otherwise.
   */
  readonly quietAfterMs: number;
  readonly connections: Iterable<Connection>;
  readonly locksOf: (client: string) => LockHashes;
  readonly dispatch: (connection: Connection, message: PartitionMessage) => void;
}

/**
 * Writes that add new clients to the client list in the Lease are rate-limited. The interval between two writes is 1 ms
 * per listed client. This constant is the upper limit of that interval.
 */
const MAX_WRITE_INTERVAL_MS = 1_000;
/** A client list with at most this many clients is written immediately when a new client must be added. */
const SHORT_LIST_SIZE = 100;
/** Writes that only clean up the client list are not urgent. They are delayed by this many ms per listed client. */
const CLEANUP_DELAY_PER_CLIENT_MS = 10;
/**
 * Maximum number of buffered messages per client. Messages are buffered until the client has been added to the client
 * list in the Lease. A well-behaved client sends fewer messages.
 */
const MAX_BUFFERED_MESSAGES = 2 * MAX_LOCKS_PER_CLIENT;
/** Buffered messages are handled in batches of this size, so that other clients are served in between. */
const MAX_BATCH_SIZE = 512;

/**
 * Delays a client's lock requests until the client is registered. Registered means that the client list in the
 * partition's Lease says that the client may hold any lock. If this server crashes, the partition's next owner reads
 * that list to learn who may hold locks. While a request is delayed, the client's later messages for this partition are
 * buffered in order.
 */
export class Admission {
  readonly #options: AdmissionOptions;
  readonly #registry: ClientRegistry;
  readonly #waiting = new Map<Connection, PartitionMessage[]>();
  readonly #stopped = new AbortController();
  #wroteAt = -Infinity;
  /**
   * When the server last checked for clients that have stopped requesting locks. Undefined during the recovery after a
   * takeover. No check may run then, because some clients have not reported their locks yet.
   */
  #checkedAt: number | undefined;
  #checkInterval: number;
  #cancelNext: () => void = () => undefined;
  #cancelNextBatch: () => void = () => undefined;

  constructor(options: AdmissionOptions) {
    const { list, awaited } = options;
    this.#options = options;
    this.#checkInterval = options.quietAfterMs;
    this.#registry = new ClientRegistry(list?.names, awaited);
    if (!list) this.#registry.open();
  }

  /**
   * Whether this message may be handled now. If the client must first be added to the stored client list, the message
   * is buffered and handled afterwards.
   */
  admits(connection: Connection, client: string, message: PartitionMessage): boolean {
    const waiting = this.#waiting.get(connection);
    if (waiting) {
      if (waiting.length < MAX_BUFFERED_MESSAGES) waiting.push(message);
      else
        connection.reject('the client sent too many messages while waiting for its registration');
      return false;
    }
    if (!requestsLocks(message)) return true;
    if (this.#registry.add(client)) {
      connection.registered |= 1 << this.#options.number;
      return true;
    }
    this.#waiting.set(connection, [message]);
    this.#scheduleNext();
    return false;
  }

  /**
   * Drops the buffered messages of a closed connection. That is safe, because the client resends its full state when it
   * reconnects.
   */
  closed(connection: Connection): void {
    this.#waiting.delete(connection);
  }

  forget(client: string): void {
    this.#registry.forget(client);
    this.#scheduleNext();
  }

  recovered(isClient: (name: string) => boolean): void {
    this.#registry.recovered(isClient);
    this.#checkedAt = this.#options.clock.now();
    this.#scheduleNext();
  }

  /**
   * Stops admitting clients. A write of the client list that is in flight may still be applied.
   *
   * @returns the clients that the next write would have listed
   */
  end(): readonly string[] {
    this.#stopped.abort();
    this.#cancelNext();
    this.#cancelNextBatch();
    this.#waiting.clear();
    return [...this.#registry.clients.keys()];
  }

  #scheduleNext(): void {
    this.#cancelNext();
    if (this.#stopped.signal.aborted) return;
    const { neededWrite, clients } = this.#registry;
    const { clock } = this.#options;
    if (neededWrite === undefined) {
      if (this.#checkedAt === undefined) return;
      const delay = this.#checkedAt + this.#checkInterval - clock.now();
      this.#cancelNext = clock.schedule(Math.max(0, delay), this.#checkQuietClients);
      return;
    }
    const { size } = clients;
    const urgentInterval = size <= SHORT_LIST_SIZE ? 0 : Math.min(size, MAX_WRITE_INTERVAL_MS);
    const interval =
      neededWrite === 'names'
        ? urgentInterval
        : MAX_WRITE_INTERVAL_MS + CLEANUP_DELAY_PER_CLIENT_MS * size;
    const delay = this.#wroteAt + interval - clock.now();
    if (delay > 0) {
      this.#cancelNext = clock.schedule(delay, () => void this.#write());
      return;
    }
    let isCancelled = false;
    this.#cancelNext = () => void (isCancelled = true);
    // Defer the write to the next tick, so that one write covers all clients that are added until then.
    onNextTick(() => {
      if (!isCancelled) void this.#write();
    });
  }

  /**
   * Finds the clients that have requested no lock since the last check. The client list in the Lease says that these
   * clients may hold any lock. For a limited number of them, this method lists their current locks instead.
   */
  readonly #checkQuietClients = (): void => {
    const { clock, number, quietAfterMs, connections, locksOf } = this.#options;
    const active = new Set<string | undefined>();
    for (const connection of connections) {
      if (((connection.registered >> number) & 1) === 1) active.add(connection.session);
      connection.registered &= ~(1 << number);
    }
    const wasPremature = this.#registry.markQuietClients((client) => !active.has(client), locksOf);
    this.#checkInterval = wasPremature
      ? 2 * this.#checkInterval
      : Math.max(quietAfterMs, this.#checkInterval / 2);
    this.#checkedAt = clock.now();
    this.#scheduleNext();
  };

  async #write(): Promise<void> {
    const { list, clock } = this.#options;
    if (!list) return;
    this.#wroteAt = clock.now();
    const isListed = await list.write(this.#registry.beginWrite(), this.#stopped.signal);
    if (this.#stopped.signal.aborted) return;
    if (isListed) this.#registry.written();
    else this.#registry.open();
    this.#admitRegistered();
    this.#scheduleNext();
  }

  readonly #admitRegistered = (): void => {
    this.#cancelNextBatch();
    const { clock, number, dispatch } = this.#options;
    let budget = MAX_BATCH_SIZE;
    for (const [connection, messages] of this.#waiting) {
      const { session } = connection;
      if (session === undefined || !this.#registry.add(session)) continue;
      const next = messages.splice(0, budget);
      if (messages.length === 0) {
        this.#waiting.delete(connection);
        connection.registered |= 1 << number;
      }
      for (const message of next) dispatch(connection, message);
      budget -= next.length;
      if (budget > 0) continue;
      this.#cancelNextBatch = clock.schedule(0, this.#admitRegistered);
      return;
    }
  };
}

/**
 * Whether the message requests a lock, or reports held or awaited locks. Only such messages require the client to be
 * listed in the partition's Lease.
 */
function requestsLocks(message: PartitionMessage): boolean {
  const { kind } = message;
  if (kind === 'hello') return message.holds.length + message.waits.length > 0;
  return kind === 'get' || kind === 'try';
}
