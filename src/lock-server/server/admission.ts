import type { Clock } from '../../util/clock.ts';
import { atLast } from '../../util/soon.ts';
import type { Hashes } from './awaited.ts';
import type { Connection } from './connection.ts';
import { MOST_OF_CLIENT, type FromClient } from './messages.ts';
import { Named, type Names } from './named.ts';

/** What a client says about one partition. */
export type AboutPartition = Exclude<
  FromClient,
  readonly ['hi' | 'beat' | 'bye' | 'question', ...unknown[]]
>;

/** The list of clients in the Lease of a partition, for the next owner. */
export interface NameList {
  /** What it had when this owner began. */
  readonly names: Names;
  /**
   * Replaces it, and tries until that is confirmed. Never rejects.
   *
   * @returns false if the Lease has no list, and gets none from this owner
   */
  write(names: Names, signal: AbortSignal): Promise<boolean>;
}

export interface AdmissionOptions {
  readonly number: number;
  readonly clock: Clock;
  /** Without it, the Lease names nobody. */
  readonly list: NameList | undefined;
  /** The clients of the last owner; undefined if nobody knows them. */
  readonly awaited: Iterable<string> | undefined;
  /** Clients are quiet that have asked for nothing for so long, or for longer if most of them ask again: milliseconds. */
  readonly quiet: number;
  readonly connections: Iterable<Connection>;
  readonly locksOf: (client: string) => Hashes;
  readonly pass: (connection: Connection, message: AboutPartition) => void;
}

/** While clients wait to be named, a list is written once in so many milliseconds as it has names, up to this. */
const LONGEST_REST_MS = 1_000;
/** One with so few names is written without a rest. */
const FEW = 100;
/** If it has only names too many, it is written more seldom by so much. */
const SELDOM = 10;
/** What one client may say while it waits: more than it has to. */
const MOST_WAITING = 2 * MOST_OF_CLIENT;
/** Messages that have waited are handled in parts, as other clients have their turn between them. */
const MOST_AT_ONCE = 512;

/**
 * Keeps a client waiting until the Lease of the partition names it: if this server crashes, the next owner has to know
 * everybody who may hold a lock. All that the client says meanwhile about the partition waits with it, in order.
 */
export class Admission {
  readonly #options: AdmissionOptions;
  readonly #named: Named;
  readonly #waiting = new Map<Connection, AboutPartition[]>();
  readonly #over = new AbortController();
  #wroteAt = -Infinity;
  /** When it last looked for quiet clients; undefined during the recovery, as some have still not said what they hold. */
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

  /** Whether a message of a client that was not named before may be handled now. Otherwise that happens later. */
  admits(connection: Connection, client: string, message: AboutPartition): boolean {
    const waiting = this.#waiting.get(connection);
    if (waiting) {
      if (waiting.length < MOST_WAITING) waiting.push(message);
      else connection.refuse('the client says too much before the server can answer');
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

  /** What it has said there and was not handled counts no more: the next hello of the client says everything. */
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
   * A write that is under way may still be done.
   *
   * @returns everybody who would have been on the next list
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
    // Others may ask at the same moment.
    atLast(() => {
      if (!isCancelled) void this.#write();
    });
  }

  /** Clients are quiet that have asked for nothing since the last look. */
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

/** Who neither holds a lock nor waits for one need not be known to the next owner. */
function asksForLocks(message: AboutPartition): boolean {
  const [kind] = message;
  if (kind === 'hello') return message[3].length + message[4].length > 0;
  return kind === 'get' || kind === 'try';
}
