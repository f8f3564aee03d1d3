import type { Entry } from './lock-state.ts';

const MIB = 2 ** 20;
/** For the idle server, its supervisor and TLS handshakes. */
const RESERVED_BYTES = 128 * MIB;
/** A server with a very low memory limit still serves some clients. */
const MIN_BUDGET_BYTES = 16 * MIB;
/** Measured growth of the resident memory, rounded up: see `docs/sizing.md`. */
const CONNECTION_BYTES = 75 * 1024;
const ENTRY_BYTES = 1_250;
/** Connections alone may use this share of the budget, so that their clients can still acquire locks. */
const CONNECTIONS_SHARE = 0.85;
/** Lock requests are rejected above this share of the budget, so that holders can still reconnect. */
const LOCKS_SHARE = 0.95;
const MIN_HANDSHAKES = 32;
const HANDSHAKES_PER_CONNECTION = 0.05;

export const MAX_CONNECTIONS = 10_000;

/** The estimated memory of a holder or waiter. V8 may store a string with two bytes per character. */
export function bytesOf({ lock, data }: Entry): number {
  return ENTRY_BYTES + 2 * (lock.name.length + (data?.length ?? 0));
}

/**
 * Divides the memory limit of a lock server between connections and locks. All servers have the same clients, so they
 * would run out of memory together. Usage is estimated from counts, because the resident memory does not shrink when
 * clients leave.
 */
export class MemoryBudget {
  readonly maxConnections: number;
  /** Includes sockets that are in their TLS handshake, or have been rejected and are closing. */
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
