/** A set of locks, as hashes of their names. Undefined means any lock, for example if there were too many to list. */
export type Hashes = ReadonlySet<number> | undefined;

/** The locks that a client held and waited for in a partition when the previous owner's term ended. */
export interface Left {
  readonly held: Hashes;
  readonly waited: Hashes;
}

export type Clients = ReadonlyMap<string, Left>;

const NONE: Hashes = new Set();
export const ANY_LOCK: Left = { held: undefined, waited: undefined };
const CLIENT = /^([^:]+):(\*|[0-9a-z.]*):(\*|[0-9a-z.]*)$/;
/** Size limits of the client list in a Lease: characters per lock, number of locks, and total characters. */
const MOST_OF_LOCK = 8;
const MOST_LOCKS = 12_000;
export const MOST_TOLD = 192 * 1_024;

/**
 * Tracks the clients of the previous owner that have not sent a hello yet. The locks that they held stay reserved until
 * they do. The locks that they waited for are reserved briefly, so that they keep their position in the queue.
 */
export class Awaited {
  readonly #clients: Map<string, Left>;
  /** Number of reservations per lock hash. */
  readonly #kept = new Map<number, number>();
  /** Number of reservations that cover all locks. */
  #keptAll = 0;

  constructor(clients: Clients) {
    this.#clients = new Map(clients);
    for (const left of this.#clients.values()) this.#keep(left, 1);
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

  keepsBack(lock: number): boolean {
    return this.#keptAll > 0 || (this.#kept.get(lock) ?? 0) > 0;
  }

  /** Whether the client may have held this lock, according to the previous owner's list. */
  mayClaim(client: string, lock: number): boolean {
    const left = this.#clients.get(client);
    return left !== undefined && (left.held?.has(lock) ?? true);
  }

  heard(client: string): void {
    const left = this.#clients.get(client);
    if (!left) return;
    this.#clients.delete(client);
    this.#keep(left, -1);
  }

  /** Drops the reservations for waits. This is safe: a waiter loses only its position in the queue. */
  forgetWaits(): void {
    for (const [client, left] of [...this.#clients]) {
      this.heard(client);
      if (left.held?.size === 0) continue;
      const held = withLocks(left.held);
      this.#clients.set(client, held);
      this.#keep(held, 1);
    }
  }

  #keep({ held, waited }: Left, by: 1 | -1): void {
    for (const locks of [held, waited]) {
      if (!locks) this.#keptAll += by;
      for (const lock of locks ?? []) {
        const reasons = (this.#kept.get(lock) ?? 0) + by;
        if (reasons === 0) this.#kept.delete(lock);
        else this.#kept.set(lock, reasons);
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
  // Never replace an empty set by `*`: a client that held nothing must not reserve locks for the whole recovery.
  const isBrief = (hashes: Hashes): boolean => !hashes || (hashes.size > 0 && count > MOST_LOCKS);
  const textOf = (hashes: Hashes): string =>
    isBrief(hashes) ? '*' : [...(hashes ?? [])].map((hash) => hash.toString(36)).join('.');
  const told = [...clients].map(
    ([name, { held, waited }]) => `${name}:${textOf(held)}:${textOf(waited)}`,
  );
  const text = told.join(',');
  return text.length <= MOST_TOLD ? text : undefined;
}

export function withAnyLock(names: Iterable<string>): Clients {
  return new Map([...names].map((name) => [name, ANY_LOCK]));
}

export function withLocks(held: Hashes): Left {
  return { held, waited: NONE };
}

/**
 * Adds clients that neither hold nor wait, if they fit. The next owner can then serve them without registering them
 * first.
 */
export function withIdle(clients: Clients, names: Iterable<string>): Clients {
  const all = new Map(clients);
  for (const name of names) if (!all.has(name)) all.set(name, { held: NONE, waited: NONE });
  return formatClients(all) === undefined ? clients : all;
}

/**
 * The maximum number of characters that {@link formatClients} needs for a client with {@link ANY_LOCK} or
 * {@link withLocks}.
 */
export function lengthOf(client: string, { held }: Left): number {
  return client.length + ':*:*,'.length + (held?.size ?? 0) * MOST_OF_LOCK;
}

/** Returns undefined if any part of the list is malformed. The clients then count as unknown. */
export function parseClients(told: string | undefined): Clients | undefined {
  if (told === undefined) return undefined;
  const clients = new Map<string, Left>();
  for (const client of told === '' ? [] : told.split(',')) {
    const [, name = '', ...locks] = CLIENT.exec(client) ?? [];
    const [held, waited] = locks.map(hashesIn);
    const isReadable = name !== '' && !held?.has(NaN) && !waited?.has(NaN);
    if (!isReadable || clients.has(name)) return undefined;
    clients.set(name, { held, waited });
  }
  return clients;
}

function hashesIn(text: string): Hashes {
  if (text === '*') return undefined;
  return new Set(text === '' ? [] : text.split('.').map((hash) => parseInt(hash, 36)));
}
