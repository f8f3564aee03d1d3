import { LeaseholdError } from '../util/errors.ts';
import type { Dedicate } from './connection.ts';
import { HttpError } from './http-error.ts';

/** Each process costs a socket. Processes beyond the limit still get locks, which expire after `hold`. */
const MAX_PROCESSES = 1_000;
/** How many ids of ended processes are remembered, to reject requests that were in flight when the process ended. */
const MAX_ENDED_IDS = 1_000;

/**
 * One registration of a client process. Claims refer to this symbol and not to the id, so that a later connection with
 * the same id cannot end them.
 */
export type Owner = symbol;

interface OwnedClaims {
  endAllOf(owner: Owner): void;
  disownAllOf(owner: Owner): void;
}

/** The client processes that keep a connection open, so that the sidecar sees them end. */
export class Processes {
  readonly #claims: OwnedClaims;
  readonly #connected = new Map<string, Owner>();
  readonly #ended = new Set<string>();

  constructor(claims: OwnedClaims) {
    this.#claims = claims;
  }

  /** @throws LeaseholdError `INVALID_ARGUMENT` or `SERVER_LIMIT` */
  register(id: string, port: number, dedicate: Dedicate): void {
    if (this.#connected.has(id) || this.#ended.has(id)) {
      throw new HttpError(409, `process id ${id} is taken: choose a new one for each connection`);
    }
    if (this.#connected.size >= MAX_PROCESSES) {
      const message = `${MAX_PROCESSES} processes are connected, which is the limit: acquire without the header Leasehold-Process`;
      throw new LeaseholdError('SERVER_LIMIT', message);
    }
    const owner = Symbol(id);
    dedicate(port, (end) => {
      this.#connected.delete(id);
      if (end !== 'fin') {
        this.#claims.disownAllOf(owner);
        return;
      }
      this.#ended.add(id);
      const [oldest = id] = this.#ended;
      if (this.#ended.size > MAX_ENDED_IDS) this.#ended.delete(oldest);
      this.#claims.endAllOf(owner);
    });
    this.#connected.set(id, owner);
  }

  /** Undefined unless the process is connected. */
  ownerOf(id: string | undefined): Owner | undefined {
    return id === undefined ? undefined : this.#connected.get(id);
  }

  /** @throws LeaseholdError `LOST` if the process has ended, because nobody would release what it acquires */
  checkNotEnded(id: string | undefined): void {
    if (id === undefined || !this.#ended.has(id)) return;
    const message = `process ${id} has closed its connection to the sidecar, so the sidecar treats it as terminated: register again with a new id`;
    throw new LeaseholdError('LOST', message);
  }
}
