import {
  ANY_LOCK,
  lengthOf,
  MAX_LIST_LENGTH,
  withLocks,
  type Clients,
  type LockHashes,
  type ClientLocks,
} from './recovery-state.ts';

/** The clients listed in the Lease of a partition, each with its locks; undefined if the Lease has no list. */
export type ClientList = Clients | undefined;

/**
 * A client list that exceeds the size limit is removed from the Lease. The list is written again only after it has
 * shrunk to this fraction of the limit.
 */
const RELIST_FRACTION = 0.75;
/**
 * Maximum number of clients that one periodic check marks as inactive ("quiet"). The number is limited, because an
 * inactive client needs a Lease write before it can get another lock.
 */
const MAX_QUIET_PER_CHECK = 10;

/**
 * Tracks the client list in a partition's Lease. The list tells the partition's next owner who may hold locks, even
 * after a crash. Without a list, the next owner assumes that any client may hold any lock.
 *
 * The list has two kinds of entry:
 *
 * - A registered client may hold any lock. Only registered clients may get new locks.
 * - An inactive ("quiet") client may hold only the locks that its entry names.
 *
 * A write of the list may take effect at any time while it is in flight. During a write, a client is therefore
 * registered only if both the old and the new list say so. If the Lease has no list and no list is being written, every
 * client counts as registered.
 */
export class ClientRegistry {
  /** The clients to include in the next write of the client list. */
  readonly #clients = new Map<string, ClientLocks>();
  /** The clients whose lock requests are delayed until a write has added them to the stored list. */
  readonly #waiting = new Set<string>();
  /** Whether a client has requested a lock again after {@link markQuietClients} marked it as inactive. */
  #wasPremature = false;
  #length = 0;
  #stored: ClientList;
  /** The client list that is being written to the Lease; undefined if no write is in flight. */
  #inFlight: { readonly names: ClientList } | undefined;
  /** Whether clients or locks were removed since the last write. */
  #hasShrunk = false;
  /**
   * Whether this server knows every client that may hold a lock. The value starts as false if the clients of the
   * partition's previous owner are unknown. It becomes true when this server stops waiting for those clients to report
   * their locks.
   */
  #knowsAll: boolean;
  #isOpen = false;

  /**
   * @param stored - the client list in the Lease right after this server took over the partition
   * @param awaited - the clients of the partition's previous owner; undefined if they are unknown. These clients are
   *   given even if the list was too long to store in the Lease
   */
  constructor(stored: ClientList, awaited: Iterable<string> | undefined) {
    this.#stored = stored;
    for (const client of awaited ?? []) this.#list(client, ANY_LOCK);
    this.#knowsAll = awaited !== undefined;
  }

  get clients(): Clients {
    return this.#clients;
  }

  has(client: string): boolean {
    if (this.#stored && !isListedWithAnyLock(this.#stored, client)) return false;
    return !this.#inFlight?.names || isListedWithAnyLock(this.#inFlight.names, client);
  }

  /**
   * Adds a client that requests a lock to the next write of the client list. Returns true if the client is already
   * registered, and so does not have to wait for that write.
   */
  add(client: string): boolean {
    if (!isListedWithAnyLock(this.#clients, client)) {
      if (this.#clients.has(client)) this.#wasPremature = true;
      this.#list(client, ANY_LOCK);
    }
    const isRegistered = this.has(client);
    if (!isRegistered) this.#waiting.add(client);
    return isRegistered;
  }

  /**
   * Updates the list entries of some inactive ("quiet") clients. Each entry then names the client's current locks,
   * instead of saying that the client may hold any lock. Those clients must register again before they get other locks.
   *
   * @returns whether an inactive client has become active again since the last call
   */
  markQuietClients(
    isQuiet: (client: string) => boolean,
    locksOf: (client: string) => LockHashes,
  ): boolean {
    const wasPremature = this.#wasPremature;
    this.#wasPremature = false;
    let budget = MAX_QUIET_PER_CHECK;
    for (const [client, { held }] of [...this.#clients]) {
      if (budget === 0) break;
      if (this.#waiting.has(client) || !isQuiet(client)) continue;
      const clientLocks = withLocks(locksOf(client));
      // Skip the client if its set of locks is unchanged. Comparing sizes is enough, because an inactive client can
      // release locks but not gain any.
      if (held?.size === clientLocks.held?.size) continue;
      if (this.#length + lengthOf(client, clientLocks) > RELIST_FRACTION * MAX_LIST_LENGTH)
        continue;
      this.#list(client, clientLocks);
      this.#hasShrunk = true;
      budget -= 1;
    }
    return wasPremature;
  }

  /** Removes a client from the list. The client must rely on no lock, and the server must have forgotten the client. */
  forget(client: string): void {
    this.#waiting.delete(client);
    if (this.#unlist(client)) this.#hasShrunk = true;
  }

  /**
   * Called when this server has stopped waiting for the previous owner's clients to report their locks. Removes the
   * clients that have not connected to this server. By now, those clients can no longer rely on any lock.
   */
  recovered(isClient: (name: string) => boolean): void {
    this.#knowsAll = true;
    for (const client of [...this.#clients.keys()]) if (!isClient(client)) this.forget(client);
  }

  /**
   * Whether the client list must be written to the Lease.
   *
   * - `names`: the write is urgent, because clients wait to be added or the list has grown too long.
   * - `order`: the write is only a cleanup.
   * - undefined: no write is due.
   */
  get neededWrite(): 'names' | 'order' | undefined {
    if (this.#inFlight || this.#isOpen || !this.#knowsAll) return undefined;
    if (!this.#stored) return this.#fits ? 'order' : undefined;
    if (this.#waiting.size > 0 || !this.#fits) return 'names';
    return this.#hasShrunk ? 'order' : undefined;
  }

  /**
   * Marks a write of the client list as in flight. Returns the list to write, or undefined if the list is too long and
   * must be removed from the Lease.
   */
  beginWrite(): ClientList {
    const names = this.#fits ? new Map(this.#clients) : undefined;
    this.#inFlight = { names };
    this.#hasShrunk = false;
    return names;
  }

  written(): void {
    this.#stored = this.#inFlight?.names;
    this.#inFlight = undefined;
    for (const client of this.#waiting) if (this.has(client)) this.#waiting.delete(client);
  }

  /**
   * Treats all clients as registered from now on. Called when the Lease has no client list, and this server will not
   * write one.
   */
  open(): void {
    this.#isOpen = true;
    this.#stored = this.#inFlight = undefined;
    this.#waiting.clear();
  }

  get #fits(): boolean {
    return this.#length <= MAX_LIST_LENGTH * (this.#stored ? 1 : RELIST_FRACTION);
  }

  /**
   * Adds a client, or moves it to the end of the map. {@link markQuietClients} starts at the front, and would otherwise
   * pick the same clients again and again.
   */
  #list(client: string, clientLocks: ClientLocks): void {
    this.#unlist(client);
    this.#clients.set(client, clientLocks);
    this.#length += lengthOf(client, clientLocks);
  }

  #unlist(client: string): boolean {
    const clientLocks = this.#clients.get(client);
    if (clientLocks) this.#length -= lengthOf(client, clientLocks);
    return this.#clients.delete(client);
  }
}

function isListedWithAnyLock(clients: Clients, client: string): boolean {
  const clientLocks = clients.get(client);
  return clientLocks !== undefined && clientLocks.held === undefined;
}
