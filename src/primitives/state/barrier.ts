import { isAborted, reasonOf, unlessAborted, rejectOnAbort } from '../../util/abort.ts';
import { closed } from '../../util/errors.ts';
import type { Status, StatusOptions } from '../../protocol/status.ts';
import { unknownOutcome } from './batch.ts';
import { Deadline, type WaitOptions } from './deadline.ts';
import { Arrival, type BarrierCell, type BarrierContext } from './arrival.ts';

export interface BarrierOptions {
  /** Number of parties: from 1 to 500. */
  readonly parties: number;
}

/**
 * A party that gives up marks the barrier as broken, so that the other parties stop waiting. This is the timeout for
 * that write.
 */
const GRACE_MS = 5_000;

/**
 * Blocks each caller (party) until all parties have arrived. The barrier can then be used for the next round. Create it
 * with `Leasehold.barrier`.
 */
export class Barrier {
  readonly name: string;
  /** The number of parties, as passed to `barrier()`. */
  readonly parties: number;
  readonly #context: BarrierContext;
  readonly #cell: () => BarrierCell;
  readonly #waiting: Map<Deadline, Promise<void>>;

  /**
   * @internal
   * @param waiting - all calls that wait at any barrier of this client
   */
  constructor(
    name: string,
    parties: number,
    context: BarrierContext,
    cell: () => BarrierCell,
    waiting: Map<Deadline, Promise<void>>,
  ) {
    this.name = name;
    this.parties = parties;
    this.#context = context;
    this.#cell = cell;
    this.#waiting = waiting;
  }

  /**
   * Arrives, and waits until all parties have arrived. Retries while the API server cannot be reached. Each call is one
   * party, also within one process.
   *
   * If a party gives up (`timeout`, `signal`, `close()`) or its process dies, the generation is broken: all waiting
   * calls fail with `BROKEN`, and so do later ones until {@link Barrier.reset}. Deleting the Lease also fails the
   * waiting calls. A party that gives up while the API server cannot be reached fails after 5 s with
   * `UNKNOWN_OUTCOME`, and may still count as arrived.
   *
   * If the session of another party seems dead, the last party waits for up to one TTL to be sure.
   *
   * @example
   * ```ts
   * await leasehold.barrier('phase', { parties: 3 }).arrive({ timeout: '10m' });
   * ```
   * @throws LeaseholdError `BROKEN`; `LOST`; `STATE_DISAGREES` if the barrier has another number of parties; or as
   * {@link Counter.add}
   */
  async arrive(options: WaitOptions = {}): Promise<void> {
    const cell = this.#cell();
    const deadline = new Deadline(cell.subject, options);
    const arriving = this.#arrive(cell, deadline);
    this.#waiting.set(deadline, arriving);
    try {
      await arriving;
    } finally {
      deadline.end();
      this.#waiting.delete(deadline);
    }
  }

  /**
   * Resets the barrier to the number of parties that this program declares. Waiting calls fail with `BROKEN`. See
   * `docs/guides/shards-and-counters.md#counter-latch-and-barrier`.
   *
   * @throws LeaseholdError as {@link Counter.add}
   */
  async reset(options: WaitOptions = {}): Promise<void> {
    const { random } = this.#context.deps;
    const era = `reset-${Math.floor(random() * 2 ** 48)}`;
    await this.#cell().change({ do: 'reset', era }, options);
  }

  /**
   * Returns the number of arrived parties in `state`, and the parties themselves in `queue`: see {@link Lock.status}.
   */
  async status(options: StatusOptions = {}): Promise<Status> {
    return this.#cell().status(options);
  }

  async #arrive(cell: BarrierCell, deadline: Deadline): Promise<void> {
    if (deadline.signal.aborted) throw reasonOf(deadline.signal);
    const arriving = new Arrival(this.#context, this.name, cell, deadline).run();
    await unlessAborted(arriving, deadline.signal);
    if (!isAborted(deadline.signal)) return;
    const grace = new AbortController();
    const cancel = this.#context.deps.clock.schedule(GRACE_MS, () => {
      const reason = reasonOf(deadline.signal);
      grace.abort(unknownOutcome(this.name, 'the API server did not respond in time', reason));
    });
    try {
      await rejectOnAbort(arriving, grace.signal);
    } finally {
      cancel();
    }
  }
}

/** Cancels all waiting parties because the client is closing. Resolves when the other parties have been notified. */
export async function leaveAll(waiting: ReadonlyMap<Deadline, Promise<void>>): Promise<void> {
  for (const deadline of waiting.keys()) deadline.giveUp(closed());
  await Promise.allSettled(waiting.values());
}
