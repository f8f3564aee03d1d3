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

/** After a list was removed for its length, a new one is written only when it fits into this fraction of the limit. */
const RELIST_FRACTION = 0.75;
/** Maximum number of clients marked as quiet per check. Each one that becomes active again costs a write. */
const MAX_QUIET_PER_CHECK = 10;

/**
 * Tracks which clients the next owner of a partition is sure to know, even after a crash. These are the clients on both
 * the stored list and the list in flight, which may replace it at any time. Without a list, the next owner assumes that
 * any client may hold any lock.
 *
 * Only clients that are listed with "any lock" count as registered. Quiet clients are listed with their current locks,
 * and must register again to get others.
 */
export class ClientRegistry {
  /** The clients that belong on the next list. */
  readonly #clients = new Map<string, ClientLocks>();
  /** The clients that are waiting for their registration to be written. */
  readonly #waiting = new Set<string>();
  /** Whether a client that was marked as quiet has requested a lock again. */
  #wasPremature = false;
  #length = 0;
  #stored: ClientList;
  /** The list whose write is in flight. */
  #inFlight: { readonly names: ClientList } | undefined;
  /** Whether clients or locks were removed since the last write. */
  #hasShrunk = false;
  /** Whether this owner knows every client that may hold a lock. False during a recovery without a client list. */
  #knowsAll: boolean;
  #isOpen = false;

  /**
   * @param stored - the list in the Lease after this owner's first write
   * @param awaited - the clients of the previous owner, even if they did not fit into that write; undefined if they are
   *   unknown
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

  /** Adds a client that requests a lock to the next list. Returns whether it is already registered. */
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
   * Lists some quiet clients with their current locks only. They must register again before they request other locks.
   *
   * @returns whether a quiet client has become active again since the last call
   */
  narrow(isQuiet: (client: string) => boolean, locksOf: (client: string) => LockHashes): boolean {
    const wasPremature = this.#wasPremature;
    this.#wasPremature = false;
    let budget = MAX_QUIET_PER_CHECK;
    for (const [client, { held }] of [...this.#clients]) {
      if (budget === 0) break;
      if (this.#waiting.has(client) || !isQuiet(client)) continue;
      const clientLocks = withLocks(locksOf(client));
      // A quiet client cannot gain locks, so an equal size means that its entry is unchanged.
      if (held?.size === clientLocks.held?.size) continue;
      if (this.#length + lengthOf(client, clientLocks) > RELIST_FRACTION * MAX_LIST_LENGTH)
        continue;
      this.#list(client, clientLocks);
      this.#hasShrunk = true;
      budget -= 1;
    }
    return wasPremature;
  }

  /** Removes a client that the server has forgotten, and that no longer relies on any hold. */
  forget(client: string): void {
    this.#waiting.delete(client);
    if (this.#unlist(client)) this.#hasShrunk = true;
  }

  /** Called when recovery has ended: only clients of this owner can still rely on a hold, so all others are removed. */
  recovered(isClient: (name: string) => boolean): void {
    this.#knowsAll = true;
    for (const client of [...this.#clients.keys()]) if (!isClient(client)) this.forget(client);
  }

  /** Which write the Lease needs, if any: `names` is urgent, because clients wait for it; `order` is only a cleanup. */
  get neededWrite(): 'names' | 'order' | undefined {
    if (this.#inFlight || this.#isOpen || !this.#knowsAll) return undefined;
    if (!this.#stored) return this.#fits ? 'order' : undefined;
    if (this.#waiting.size > 0 || !this.#fits) return 'names';
    return this.#hasShrunk ? 'order' : undefined;
  }

  /** Marks a write as in flight, and returns the list to write; undefined if it would be too long. */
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

  /** Admits all clients from now on: the Lease has no list, and this owner will not write one. */
  open(): void {
    this.#isOpen = true;
    this.#stored = this.#inFlight = undefined;
    this.#waiting.clear();
  }

  get #fits(): boolean {
    return this.#length <= MAX_LIST_LENGTH * (this.#stored ? 1 : RELIST_FRACTION);
  }

  /**
   * Inserts the client at the end, so that clients that become active again are not always the first to be marked as
   * quiet.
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
