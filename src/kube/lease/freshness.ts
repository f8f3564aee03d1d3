import type { LeaseOutcome } from '../outcome.ts';
import type { LeaseView } from './lease-view.ts';

/**
 * Tracks whether a view is fresh enough for one call: newer than the start of the call, and newer than the call's last
 * rejected write. With an older view, a waiter could jump ahead of processes that joined the queue after that view.
 */
export class Freshness {
  readonly #view: LeaseView;
  /** `view.changes` at the start of the call; undefined when the view has become newer. */
  #atStart: number | undefined;
  /** `view.changes` when the last rejected write was sent. */
  #atRefusal: number | undefined;

  constructor(view: LeaseView, atStart = view.changes) {
    this.#view = view;
    this.#atStart = atStart;
  }

  /** Whether the view is too old. A watch event or {@link read} makes it fresh. */
  get isStale(): boolean {
    const { known, synced, changes } = this.#view;
    if (changes === this.#atRefusal) return true;
    if (known && (synced || changes !== this.#atStart)) this.#atStart = undefined;
    return known && this.#atStart !== undefined;
  }

  /** @param changes - `view.changes` when the write was sent */
  refused(changes: number): void {
    this.#atRefusal = changes;
  }

  async read(): Promise<LeaseOutcome> {
    const read = await this.#view.read();
    if (read.kind !== 'unknown') this.#atStart = this.#atRefusal = undefined;
    return read;
  }
}
