import { setImmediate } from 'node:timers/promises';
import type { Election, Held, Leasehold, Semaphore } from '../../../src/index.ts';
import { monotonic, type Sharing, type HistoryWriter } from '../../cluster/chaos/history.ts';

/** The counter that all processes increment. */
export const COUNTER = 'orders';
const ROUNDS = 3;
/** A lock that is not granted within this timeout counts as stuck. The timeout error names the lock. */
const WAIT_OPTIONS = { timeout: '4m' } as const;
const PRINTERS = 3;

/** The lock API, provided either by the client (locks in Leases) or by `client.server()` (locks on lock servers). */
export type Locks = Pick<Leasehold, 'lock' | 'readWriteLock' | 'semaphore'>;

type Hold = Pick<Held, 'fence' | 'valid' | 'validFor'>;

interface ContentionDeps {
  readonly client: Leasehold;
  readonly locks: Locks;
}

/**
 * The workload that processes of the released and the current version run against each other. It uses each kind of
 * lock, an election and a counter concurrently, `ROUNDS` times each.
 */
export class Contention {
  readonly #client: Leasehold;
  readonly #locks: Locks;
  readonly #election: Election;
  readonly #history: HistoryWriter;
  #visits = 0;

  constructor({ client, locks }: ContentionDeps, election: Election, history: HistoryWriter) {
    this.#client = client;
    this.#locks = locks;
    this.#election = election;
    this.#history = history;
  }

  /** Resolves when all rounds have succeeded. */
  async run(): Promise<void> {
    const locks = this.#locks;
    const books = locks.readWriteLock('books');
    const printers = locks.semaphore('printers', { permits: PRINTERS });
    await Promise.all([
      rounds(() => locks.lock('stock').run((held) => this.#visit('stock', held), WAIT_OPTIONS)),
      rounds(() =>
        books.read.run((held) => this.#visit('books', held, { mode: 'shared' }), WAIT_OPTIONS),
      ),
      rounds(() => books.write.run((held) => this.#visit('books', held), WAIT_OPTIONS)),
      rounds((round) => this.#print(printers, 1 + (round % 2))),
      // Use `lockAll()`, the election and the counter only with Leases, because lock servers do not support them.
      ...(locks === this.#client
        ? [() => this.#transfer(), () => this.#lead(), () => this.#add()]
        : []
      ).map(rounds),
    ]);
  }

  async #print(printers: Semaphore, permits: number): Promise<void> {
    await using held = await printers.acquire({ permits, ...WAIT_OPTIONS });
    await this.#visit('printers', held, { mode: 'permit', weight: permits, limit: PRINTERS });
  }

  /** Acquires the locks `stock` and `ledger` together. This call competes with the calls that acquire only `stock`. */
  async #transfer(): Promise<void> {
    await this.#client.lockAll(['stock', 'ledger']).run(async (held) => {
      const { valid, validFor, fences } = held;
      await Promise.all([
        this.#visit('stock', { valid, validFor, fence: fences.stock }),
        this.#visit('ledger', { valid, validFor, fence: fences.ledger }),
      ]);
    }, WAIT_OPTIONS);
  }

  async #lead(): Promise<void> {
    const signal = AbortSignal.timeout(240_000);
    const term = await this.#election.acquire({ signal });
    await this.#visit('election', term);
    await term.resign();
  }

  async #add(): Promise<void> {
    this.#history.write({ type: 'add', at: monotonic() });
    const sum = await this.#client.counter(COUNTER).add(1, WAIT_OPTIONS);
    this.#history.write({ type: 'added', at: monotonic(), sum });
  }

  async #visit(lock: string, { fence, valid, validFor }: Hold, beside?: Sharing): Promise<void> {
    if (!valid) return;
    this.#visits += 1;
    const call = this.#visits;
    const at = monotonic();
    const claim = { fence: String(fence), until: at + validFor, beside };
    this.#history.write({ type: 'held', at, call, lock, ...claim });
    await setImmediate();
    this.#history.write({ type: 'release', at: monotonic(), call });
  }
}

/**
 * Calls `use` `ROUNDS` times, and repeats a call if the process loses its lock. On a busy machine, a process can stall
 * long enough to lose a lock.
 */
async function rounds(use: (round: number) => Promise<unknown>): Promise<void> {
  for (let round = 0; round < ROUNDS; round += 1) {
    try {
      await use(round);
    } catch (error) {
      if ((error as { code?: string }).code !== 'LOST') throw error;
      round -= 1;
    }
  }
}
