import type { Entry } from './lock-state.ts';

const MIB = 2 ** 20;
/** Memory set aside for the idle server process, its supervisor process and TLS handshakes. */
const RESERVED_BYTES = 128 * MIB;
/** The minimum budget, so that a server with a very low memory limit still serves some clients. */
const MIN_BUDGET_BYTES = 16 * MIB;
/** Resident memory per connection and per holder or waiter, measured and rounded up. See `docs/operations/production.md#sizing`. */
const CONNECTION_BYTES = 75 * 1024;
const ENTRY_BYTES = 1_250;
/** Connections may use at most this share of the memory budget, which leaves room for locks. */
const CONNECTIONS_SHARE = 0.85;
/**
 * New lock requests are rejected above this share of the memory budget. The rest is reserved for current holders that
 * reconnect. Holds from an earlier owner are always accepted, because a rejection would cost a client its lock.
 */
const LOCKS_SHARE = 0.95;
const MIN_HANDSHAKES = 32;
const HANDSHAKES_PER_CONNECTION = 0.05;

export const MAX_CONNECTIONS = 10_000;

/** The estimated memory of a holder or waiter. V8 may store a string with two bytes per character. */
export function bytesOf({ lock, data }: Entry): number {
  return ENTRY_BYTES + 2 * (lock.name.length + (data?.length ?? 0));
}

/**
 * Divides the memory limit of a lock server between connections and locks. Every client connects to every server, so
 * without a budget all servers would run out of memory at once. Usage is estimated from the number of connections and
 * locks, because the resident memory does not shrink when clients leave.
 */
export class MemoryBudget {
  readonly maxConnections: number;
  /**
   * Maximum number of open sockets. Unlike `maxConnections`, it includes sockets that are in their TLS handshake, or
   * were rejected and are closing.
   */
  readonly maxSockets: number;
  readonly #bytes: number;

  /** @param limitBytes - the memory limit of the container */
  constructor(limitBytes = Infinity) {
    this.#bytes = Math.max(MIN_BUDGET_BYTES, limitBytes - RESERVED_BYTES);
    const fitting = Math.floor((CONNECTIONS_SHARE * this.#bytes) / CONNECTION_BYTES);
    this.maxConnections = Math.min(MAX_CONNECTIONS, fitting);
    const handshakes = Math.ceil(HANDSHAKES_PER_CONNECTION * this.maxConnections);
    this.maxSockets = this.maxConnections + Math.max(MIN_HANDSHAKES, handshakes);
  }

  /** @param entryBytes - the sum of {@link bytesOf} over all holders and waiters */
  fitsConnections(connections: number, entryBytes: number): boolean {
    return connections * CONNECTION_BYTES + entryBytes <= this.#bytes;
  }

  fitsAnotherLock(connections: number, entryBytes: number): boolean {
    return connections * CONNECTION_BYTES + entryBytes < LOCKS_SHARE * this.#bytes;
  }
}
