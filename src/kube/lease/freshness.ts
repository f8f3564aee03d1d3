import { isMissing, type LeaseOutcome } from '../outcome.ts';
import type { LeaseView } from './lease-view.ts';

/**
 * Tracks whether a cached Lease (a {@link LeaseView}) is recent enough for one operation, such as acquiring a lock. The
 * Lease must be newer than the start of the operation, and newer than the operation's last rejected write. With an
 * older Lease, a waiter could overtake processes that joined the queue earlier.
 */
export class Freshness {
  readonly #view: LeaseView;
  /**
   * The cache's update counter (`view.changes`) when the operation started. Undefined once the cached Lease is known to
   * be newer than that start.
   */
  #atStart: number | undefined;
  /** The cache's update counter (`view.changes`) at the time when the last rejected write was sent. */
  #atRefusal: number | undefined;

  constructor(view: LeaseView, atStart = view.changes) {
    this.#view = view;
    this.#atStart = atStart;
  }

  /** Whether the cached Lease is too old to act on. A watch event or a call of {@link read} refreshes it. */
  get isStale(): boolean {
    const { known, synced, changes } = this.#view;
    if (changes === this.#atRefusal) return true;
    if (known && (synced || changes !== this.#atStart)) this.#atStart = undefined;
    return known && this.#atStart !== undefined;
  }

  /**
   * Records that the API server has rejected a write. The cached Lease then counts as stale until it is updated.
   *
   * @param changes - the cache's update counter (`view.changes`) at the time when the write was sent
   */
  refused(changes: number): void {
    this.#atRefusal = changes;
  }

  async read(): Promise<LeaseOutcome> {
    const read = await this.#view.read();
    if (read.kind === 'done' || isMissing(read)) this.#atStart = this.#atRefusal = undefined;
    return read;
  }
}
