import type { Mode } from '../../../protocol/mode.ts';
import type { LockRecord } from '../../../protocol/record.ts';

/** Counts what has happened in a lock since a waiter's first conflict, from the states that the waiter sees. */
export class RecordActivity {
  readonly #mode: Mode;
  /** The first attempt that was seen of each session. */
  readonly #sessions = new Map<string, string>();
  #attemptIds = new Set<string>();
  #handovers = 0;
  #arrivals = 0;
  #changes = 0;
  #hasRejoins = false;

  constructor(mode: Mode, initial: LockRecord | undefined) {
    this.#mode = mode;
    this.observe(initial);
    this.#arrivals = this.#changes = 0;
  }

  /** The sessions that were new to the record. Only the waiter's mode counts, so readers never make a writer back off. */
  get arrivals(): number {
    return this.#arrivals;
  }

  /** The entries that came or went, or the handovers if those were more: a poll misses most entries of a fast lock. */
  get changes(): number {
    return this.#changes;
  }

  /** The record's count of grants. It starts again in a new record. */
  get handovers(): number {
    return this.#handovers;
  }

  get entries(): number {
    return this.#attemptIds.size;
  }

  /** Whether a session has come back with another attempt. Otherwise the queue drains once the arrivals end. */
  get hasRejoins(): boolean {
    return this.#hasRejoins;
  }

  /** Returns whether the record shows an arrival. */
  observe(record: LockRecord | undefined): boolean {
    const entries = record ? [...record.holders, ...record.queue] : [];
    const attemptIds = new Set(entries.map(({ id }) => id));
    const stayed = [...attemptIds].filter((id) => this.#attemptIds.has(id)).length;
    const handovers = record?.lease.spec?.leaseTransitions ?? 0;
    this.#changes += Math.max(
      attemptIds.size + this.#attemptIds.size - 2 * stayed,
      handovers - this.#handovers,
    );
    this.#attemptIds = attemptIds;
    this.#handovers = handovers;

    const known = this.#sessions.size;
    for (const { id, session } of entries.filter(({ mode }) => mode === this.#mode)) {
      if (!this.#sessions.has(session)) this.#sessions.set(session, id);
      this.#hasRejoins ||= this.#sessions.get(session) !== id;
    }
    this.#arrivals += this.#sessions.size - known;
    return this.#sessions.size > known;
  }
}
