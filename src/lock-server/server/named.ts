import {
  ANY_LOCK,
  lengthOf,
  MOST_TOLD,
  withLocks,
  type Clients,
  type Hashes,
  type Left,
} from './awaited.ts';

/** The clients listed in the Lease of a partition, each with its locks; undefined if the Lease has no list. */
export type Names = Clients | undefined;

/** After a list was removed for its length, a new one is written only when it fits into this fraction of the limit. */
const SHORT_AGAIN = 0.75;
/** Maximum number of clients marked as quiet per check. Each one that becomes active again costs a write. */
const MOST_QUIET = 10;

/**
 * Tracks which clients the next owner of a partition is sure to know, even after a crash. These are the clients on both
 * the stored list and the list in flight, which may replace it at any time. Without a list, the next owner assumes that
 * any client may hold any lock.
 *
 * Only clients that are listed with "any lock" count as registered. Quiet clients are listed with their current locks,
 * and must register again to get others.
 */
export class Named {
  /** The clients that belong on the next list. */
  readonly #clients = new Map<string, Left>();
  /** The clients that are waiting for their registration to be written. */
  readonly #waiting = new Set<string>();
  /** Whether a client that was marked as quiet has requested a lock again. */
  #wasHasty = false;
  #length = 0;
  #stored: Names;
  /** The list whose write is in flight. */
  #sent: { readonly names: Names } | undefined;
  /** Whether clients or locks were removed since the last write. */
  #saysLess = false;
  /** Whether this owner knows every client that may hold a lock. False during a recovery without a client list. */
  #knowsAll: boolean;
  #isOpen = false;

  /**
   * @param stored - the list in the Lease after this owner's first write
   * @param awaited - the clients of the previous owner, even if they did not fit into that write; undefined if they are
   *   unknown
   */
  constructor(stored: Names, awaited: Iterable<string> | undefined) {
    this.#stored = stored;
    for (const client of awaited ?? []) this.#list(client, ANY_LOCK);
    this.#knowsAll = awaited !== undefined;
  }

  get clients(): Clients {
    return this.#clients;
  }

  has(client: string): boolean {
    if (this.#stored && !mayHaveAny(this.#stored, client)) return false;
    return !this.#sent?.names || mayHaveAny(this.#sent.names, client);
  }

  /** Adds a client that requests a lock to the next list. Returns whether it is already registered. */
  add(client: string): boolean {
    if (!mayHaveAny(this.#clients, client)) {
      if (this.#clients.has(client)) this.#wasHasty = true;
      this.#list(client, ANY_LOCK);
    }
    const isNamed = this.has(client);
    if (!isNamed) this.#waiting.add(client);
    return isNamed;
  }

  /**
   * Lists some quiet clients with their current locks only. They must register again before they request other locks.
   *
   * @returns whether a quiet client has become active again since the last call
   */
  narrow(isQuiet: (client: string) => boolean, locksOf: (client: string) => Hashes): boolean {
    const wasHasty = this.#wasHasty;
    this.#wasHasty = false;
    let room = MOST_QUIET;
    for (const [client, { held }] of [...this.#clients]) {
      if (room === 0) break;
      if (this.#waiting.has(client) || !isQuiet(client)) continue;
      const left = withLocks(locksOf(client));
      // A quiet client cannot gain locks, so an equal size means that its entry is unchanged.
      if (held?.size === left.held?.size) continue;
      if (this.#length + lengthOf(client, left) > SHORT_AGAIN * MOST_TOLD) continue;
      this.#list(client, left);
      this.#saysLess = true;
      room -= 1;
    }
    return wasHasty;
  }

  /** Removes a client that the server has forgotten, and that no longer relies on any hold. */
  forget(client: string): void {
    this.#waiting.delete(client);
    if (this.#unlist(client)) this.#saysLess = true;
  }

  /** Called when recovery has ended: only clients of this owner can still rely on a hold, so all others are removed. */
  recovered(isClient: (name: string) => boolean): void {
    this.#knowsAll = true;
    for (const client of [...this.#clients.keys()]) if (!isClient(client)) this.forget(client);
  }

  /** Which write the Lease needs, if any: `names` is urgent, because clients wait for it; `order` is only a cleanup. */
  get lacks(): 'names' | 'order' | undefined {
    if (this.#sent || this.#isOpen || !this.#knowsAll) return undefined;
    if (!this.#stored) return this.#isShort ? 'order' : undefined;
    if (this.#waiting.size > 0 || !this.#isShort) return 'names';
    return this.#saysLess ? 'order' : undefined;
  }

  /** Marks a write as in flight, and returns the list to write; undefined if it would be too long. */
  send(): Names {
    const names = this.#isShort ? new Map(this.#clients) : undefined;
    this.#sent = { names };
    this.#saysLess = false;
    return names;
  }

  written(): void {
    this.#stored = this.#sent?.names;
    this.#sent = undefined;
    for (const client of this.#waiting) if (this.has(client)) this.#waiting.delete(client);
  }

  /** Admits all clients from now on: the Lease has no list, and this owner will not write one. */
  open(): void {
    this.#isOpen = true;
    this.#stored = this.#sent = undefined;
    this.#waiting.clear();
  }

  get #isShort(): boolean {
    return this.#length <= MOST_TOLD * (this.#stored ? 1 : SHORT_AGAIN);
  }

  /**
   * Inserts the client at the end, so that clients that become active again are not always the first to be marked as
   * quiet.
   */
  #list(client: string, left: Left): void {
    this.#unlist(client);
    this.#clients.set(client, left);
    this.#length += lengthOf(client, left);
  }

  #unlist(client: string): boolean {
    const left = this.#clients.get(client);
    if (left) this.#length -= lengthOf(client, left);
    return this.#clients.delete(client);
  }
}

function mayHaveAny(clients: Clients, client: string): boolean {
  const left = clients.get(client);
  return left !== undefined && left.held === undefined;
}
