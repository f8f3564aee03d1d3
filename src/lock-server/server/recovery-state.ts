/**
 * A set of locks, as hashes of their names. Undefined is a wildcard for all locks, used for example if there were too
 * many to list.
 */
export type LockHashes = ReadonlySet<number> | undefined;

/** The locks that a client held and waited for under the partition's previous owner. */
export interface ClientLocks {
  readonly held: LockHashes;
  readonly waited: LockHashes;
}

export type Clients = ReadonlyMap<string, ClientLocks>;

const NONE: LockHashes = new Set();
export const ANY_LOCK: ClientLocks = { held: undefined, waited: undefined };
const CLIENT = /^([^:]+):(\*|[0-9a-z.]*):(\*|[0-9a-z.]*)$/;
/** Size limits of the client list in a Lease: characters per lock, number of locks, and total characters. */
const MAX_HASH_LENGTH = 8;
const MAX_LISTED_LOCKS = 12_000;
export const MAX_LIST_LENGTH = 192 * 1_024;

/**
 * After a takeover of a partition, tracks the previous owner's clients that have not reported their locks yet. A lock
 * that such a client held is withheld (not granted to others) until the client reports. A lock that such a client
 * waited for is withheld only briefly, so that the client can keep its queue position.
 */
export class RecoveryState {
  readonly #clients: Map<string, ClientLocks>;
  /** For each lock hash, how many holders and waiters of the previous owner still block new grants of that lock. */
  readonly #counts = new Map<number, number>();
  /**
   * The number of wildcards (`*`, meaning all locks) in the list entries of clients that have not reported their locks
   * yet. An entry can have two wildcards: one for the held locks and one for the awaited locks. While this number is
   * above 0, no lock is granted.
   */
  #wildcards = 0;

  constructor(clients: Clients) {
    this.#clients = new Map(clients);
    for (const clientLocks of this.#clients.values()) this.#adjustCounts(clientLocks, 1);
  }

  get size(): number {
    return this.#clients.size;
  }

  get clients(): Clients {
    return this.#clients;
  }

  has(client: string): boolean {
    return this.#clients.has(client);
  }

  isWithheld(lock: number): boolean {
    return this.#wildcards > 0 || (this.#counts.get(lock) ?? 0) > 0;
  }

  /** Whether the client may have held this lock, according to the previous owner's list. */
  mayClaim(client: string, lock: number): boolean {
    const clientLocks = this.#clients.get(client);
    return clientLocks !== undefined && (clientLocks.held?.has(lock) ?? true);
  }

  markReported(client: string): void {
    const clientLocks = this.#clients.get(client);
    if (!clientLocks) return;
    this.#clients.delete(client);
    this.#adjustCounts(clientLocks, -1);
  }

  /**
   * Stops withholding locks for the previous owner's waiters. This is safe: a waiter loses only its position in the
   * queue.
   */
  forgetWaits(): void {
    for (const [client, clientLocks] of [...this.#clients]) {
      this.markReported(client);
      if (clientLocks.held?.size === 0) continue;
      const held = withLocks(clientLocks.held);
      this.#clients.set(client, held);
      this.#adjustCounts(held, 1);
    }
  }

  #adjustCounts({ held, waited }: ClientLocks, by: 1 | -1): void {
    for (const locks of [held, waited]) {
      if (!locks) this.#wildcards += by;
      for (const lock of locks ?? []) {
        const count = (this.#counts.get(lock) ?? 0) + by;
        if (count === 0) this.#counts.delete(lock);
        else this.#counts.set(lock, count);
      }
    }
  }
}

/**
 * Formats the list as `<session>:<held>:<waited>,...`, with lock hashes or `*` for any lock. Returns undefined if it is
 * too long.
 */
export function formatClients(clients: Clients): string | undefined {
  const count = [...clients.values()].reduce(
    (sum, { held, waited }) => sum + (held?.size ?? 0) + (waited?.size ?? 0),
    0,
  );
  // If there are too many locks to list, write the wildcard `*`, which means all locks. Never replace an empty set with
  // `*`. With a wildcard, even a client that holds no lock could block all locks after a failover.
  const isWildcard = (hashes: LockHashes): boolean =>
    !hashes || (hashes.size > 0 && count > MAX_LISTED_LOCKS);
  const textOf = (hashes: LockHashes): string =>
    isWildcard(hashes) ? '*' : [...(hashes ?? [])].map((hash) => hash.toString(36)).join('.');
  const entries = [...clients].map(
    ([name, { held, waited }]) => `${name}:${textOf(held)}:${textOf(waited)}`,
  );
  const text = entries.join(',');
  return text.length <= MAX_LIST_LENGTH ? text : undefined;
}

export function withAnyLock(names: Iterable<string>): Clients {
  return new Map([...names].map((name) => [name, ANY_LOCK]));
}

export function withLocks(held: LockHashes): ClientLocks {
  return { held, waited: NONE };
}

/**
 * Adds idle clients, which hold and await no lock, to the client list if the list stays within its size limit. The
 * partition's next owner can then grant locks to these clients without a Lease write.
 */
export function withIdle(clients: Clients, names: Iterable<string>): Clients {
  const all = new Map(clients);
  for (const name of names) if (!all.has(name)) all.set(name, { held: NONE, waited: NONE });
  return formatClients(all) === undefined ? clients : all;
}

/**
 * Returns an upper bound on the length of one client's entry in the output of {@link formatClients}. It applies to
 * entries made with {@link ANY_LOCK} or {@link withLocks}.
 */
export function lengthOf(client: string, { held }: ClientLocks): number {
  return client.length + ':*:*,'.length + (held?.size ?? 0) * MAX_HASH_LENGTH;
}

/**
 * Parses the client list of a partition's Lease. Returns undefined if any part is malformed, and the clients then count
 * as unknown.
 */
export function parseClients(text: string | undefined): Clients | undefined {
  if (text === undefined) return undefined;
  const clients = new Map<string, ClientLocks>();
  for (const client of text === '' ? [] : text.split(',')) {
    const [, name = '', ...locks] = CLIENT.exec(client) ?? [];
    const [held, waited] = locks.map(hashesIn);
    const isReadable = name !== '' && !held?.has(NaN) && !waited?.has(NaN);
    if (!isReadable || clients.has(name)) return undefined;
    clients.set(name, { held, waited });
  }
  return clients;
}

function hashesIn(text: string): LockHashes {
  if (text === '*') return undefined;
  return new Set(text === '' ? [] : text.split('.').map((hash) => parseInt(hash, 36)));
}
