import type { Clock } from '../../util/clock.ts';
import { atLast } from '../../util/soon.ts';
import type { Hashes } from './awaited.ts';
import type { Connection } from './connection.ts';
import { MOST_OF_CLIENT, type FromClient } from './messages.ts';
import { Named, type Names } from './named.ts';

/** A client message that concerns one partition. */
export type AboutPartition = Exclude<
  FromClient,
  readonly ['hi' | 'beat' | 'bye' | 'question', ...unknown[]]
>;

/** The client list that is stored in the Lease of a partition for the next owner. */
export interface NameList {
  /** The list at the start of this owner's term. */
  readonly names: Names;
  /**
   * Replaces the list, and retries until the write is confirmed. Never rejects.
   *
   * @returns false if the Lease has no list and this owner will not write one
   */
  write(names: Names, signal: AbortSignal): Promise<boolean>;
}

export interface AdmissionOptions {
  readonly number: number;
  readonly clock: Clock;
  /** If undefined, the Lease has no client list, and all clients are admitted immediately. */
  readonly list: NameList | undefined;
  /** The clients of the previous owner; undefined if they are unknown. */
  readonly awaited: Iterable<string> | undefined;
  /**
   * A client counts as quiet after this many ms without a lock request. The time grows if quiet clients often become
   * active again.
   */
  readonly quiet: number;
  readonly connections: Iterable<Connection>;
  readonly locksOf: (client: string) => Hashes;
  readonly pass: (connection: Connection, message: AboutPartition) => void;
}

/** While clients wait for registration, the interval between writes is 1 ms per listed client, up to this limit. */
const LONGEST_REST_MS = 1_000;
/** A list with at most this many clients is written without delay. */
const FEW = 100;
/** Writes for which no client waits are not urgent: delay them by this many ms per client. */
const SELDOM = 10;
/** Limit on the buffered messages of a client that waits for registration. A correct client needs fewer. */
const MOST_WAITING = 2 * MOST_OF_CLIENT;
/** Buffered messages are handled in batches of this size, so that other clients are served in between. */
const MOST_AT_ONCE = 512;

/**
 * Delays a client's lock requests until the client is registered in the Lease of the partition. If this server crashes,
 * the next owner must know every client that may hold a lock. The client's later messages for the partition are
 * buffered too, in order.
 */
export class Admission {
  readonly #options: AdmissionOptions;
  readonly #named: Named;
  readonly #waiting = new Map<Connection, AboutPartition[]>();
  readonly #over = new AbortController();
  #wroteAt = -Infinity;
  /**
   * Time of the last check for quiet clients. Undefined during recovery, when some clients have not yet reported their
   * holds.
   */
  #lookedAt: number | undefined;
  #lookEvery: number;
  #cancelNext: () => void = () => undefined;
  #cancelTurn: () => void = () => undefined;

  constructor(options: AdmissionOptions) {
    const { list, awaited } = options;
    this.#options = options;
    this.#lookEvery = options.quiet;
    this.#named = new Named(list?.names, awaited);
    if (!list) this.#named.open();
  }

  /**
   * Whether a message from a client that was not yet registered may be handled now. If not, it is buffered and handled
   * later.
   */
  admits(connection: Connection, client: string, message: AboutPartition): boolean {
    const waiting = this.#waiting.get(connection);
    if (waiting) {
      if (waiting.length < MOST_WAITING) waiting.push(message);
      else
        connection.refuse('the client sent too many messages while waiting for its registration');
      return false;
    }
    if (!asksForLocks(message)) return true;
    if (this.#named.add(client)) {
      connection.named |= 1 << this.#options.number;
      return true;
    }
    this.#waiting.set(connection, [message]);
    this.#plan();
    return false;
  }

  /** Drops the buffered messages of a closed connection. The client's next hello contains its full state. */
  closed(connection: Connection): void {
    this.#waiting.delete(connection);
  }

  forget(client: string): void {
    this.#named.forget(client);
    this.#plan();
  }

  recovered(isClient: (name: string) => boolean): void {
    this.#named.recovered(isClient);
    this.#lookedAt = this.#options.clock.now();
    this.#plan();
  }

  /**
   * Stops admitting clients. A write in flight may still be applied.
   *
   * @returns the clients that would have been on the next list
   */
  end(): readonly string[] {
    this.#over.abort();
    this.#cancelNext();
    this.#cancelTurn();
    this.#waiting.clear();
    return [...this.#named.clients.keys()];
  }

  #plan(): void {
    this.#cancelNext();
    if (this.#over.signal.aborted) return;
    const { lacks, clients } = this.#named;
    const { clock } = this.#options;
    if (lacks === undefined) {
      if (this.#lookedAt === undefined) return;
      const delay = this.#lookedAt + this.#lookEvery - clock.now();
      this.#cancelNext = clock.schedule(Math.max(0, delay), this.#look);
      return;
    }
    const { size } = clients;
    const restForNames = size <= FEW ? 0 : Math.min(size, LONGEST_REST_MS);
    const rest = lacks === 'names' ? restForNames : LONGEST_REST_MS + SELDOM * size;
    const delay = this.#wroteAt + rest - clock.now();
    if (delay > 0) {
      this.#cancelNext = clock.schedule(delay, () => void this.#write());
      return;
    }
    let isCancelled = false;
    this.#cancelNext = () => void (isCancelled = true);
    // Defer the write to the end of this event loop turn, to include other clients that arrive in it.
    atLast(() => {
      if (!isCancelled) void this.#write();
    });
  }

  /** Marks clients as quiet if they have requested no lock since the last check. */
  readonly #look = (): void => {
    const { clock, number, quiet, connections, locksOf } = this.#options;
    const active = new Set<string | undefined>();
    for (const connection of connections) {
      if (((connection.named >> number) & 1) === 1) active.add(connection.session);
      connection.named &= ~(1 << number);
    }
    const wasHasty = this.#named.narrow((client) => !active.has(client), locksOf);
    this.#lookEvery = wasHasty ? 2 * this.#lookEvery : Math.max(quiet, this.#lookEvery / 2);
    this.#lookedAt = clock.now();
    this.#plan();
  };

  async #write(): Promise<void> {
    const { list, clock } = this.#options;
    if (!list) return;
    this.#wroteAt = clock.now();
    const isListed = await list.write(this.#named.send(), this.#over.signal);
    if (this.#over.signal.aborted) return;
    if (isListed) this.#named.written();
    else this.#named.open();
    this.#admitNamed();
    this.#plan();
  }

  readonly #admitNamed = (): void => {
    this.#cancelTurn();
    const { clock, number, pass } = this.#options;
    let room = MOST_AT_ONCE;
    for (const [connection, messages] of this.#waiting) {
      const { session } = connection;
      if (session === undefined || !this.#named.add(session)) continue;
      const next = messages.splice(0, room);
      if (messages.length === 0) {
        this.#waiting.delete(connection);
        connection.named |= 1 << number;
      }
      for (const message of next) pass(connection, message);
      room -= next.length;
      if (room > 0) continue;
      this.#cancelTurn = clock.schedule(0, this.#admitNamed);
      return;
    }
  };
}

/** Whether the message requests or claims a lock. The next owner need not know clients that neither hold nor wait. */
function asksForLocks(message: AboutPartition): boolean {
  const [kind] = message;
  if (kind === 'hello') return message[3].length + message[4].length > 0;
  return kind === 'get' || kind === 'try';
}
