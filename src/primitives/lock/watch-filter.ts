import type { LeaseView } from '../../kube/lease/lease-view.ts';
import { expectedLabel, LABELED_WAITERS } from '../../protocol/front-labels.ts';
import type { LockRecord } from '../../protocol/record.ts';
import type { Clock } from '../../util/clock.ts';

/** A waiter that receives no events reads the lock this often, because those ahead may die or never set its label. */
const POLL_MS = 2_000;
/** The filter is removed unless a poll shows within this time that the queue has moved. */
const POLL_TIMEOUT_MS = 500;
/** With slower handovers, the polls would cost the API server more than the events that the filter saves. */
const MAX_HANDOVER_MS = 300;
/** Each change of the filter opens a new watch, so a filter that was removed stays off for this long. */
const COOLDOWN_MS = 5_000;

/** When the filter of each lock was last removed. The watch and its filter outlive an attempt. */
const removals = new WeakMap<LeaseView, number>();

/** Filters the watch of a waiter by its front label, while the waiter is far back in a fast queue. */
export class WatchFilter {
  readonly #view: LeaseView;
  readonly #clock: Clock;
  #last: { readonly index: number; readonly at: number } | undefined;
  /** Undefined until this waiter has advanced in the queue. */
  #isFast: boolean | undefined;
  #cancelPoll: (() => void) | undefined;

  constructor(view: LeaseView, clock: Clock) {
    this.#view = view;
    this.#clock = clock;
  }

  /** @param index - the waiter's queue position, from 0 */
  update(record: LockRecord, index: number): void {
    const hasAdvanced = this.#measure(index);
    const label = this.#isWorthwhile(index) ? expectedLabel(record, index) : undefined;
    if (label === undefined) {
      this.remove();
      return;
    }
    this.#view.startWatch(label);
    if (hasAdvanced || !this.#cancelPoll) this.#schedulePoll();
  }

  /** Watches every change again. */
  remove(): void {
    this.stopPolling();
    if (!this.#view.isFiltered) return;
    removals.set(this.#view, this.#clock.now());
    this.#view.startWatch();
  }

  stopPolling(): void {
    this.#cancelPoll?.();
    this.#cancelPoll = undefined;
  }

  #isWorthwhile(index: number): boolean {
    const isFar = index >= LABELED_WAITERS;
    if (this.#view.isFiltered) return !isFar || this.#isFast !== false;
    const removedAt = removals.get(this.#view) ?? Number.NEGATIVE_INFINITY;
    return isFar && this.#isFast === true && this.#clock.now() >= removedAt + COOLDOWN_MS;
  }

  /** Returns whether the waiter has advanced. */
  #measure(index: number): boolean {
    const [last, at] = [this.#last, this.#clock.now()];
    if (last?.index !== index) this.#last = { index, at };
    if (!last || last.index <= index) return false;
    this.#isFast = at - last.at <= (last.index - index) * MAX_HANDOVER_MS;
    return true;
  }

  #schedulePoll(): void {
    this.stopPolling();
    this.#cancelPoll = this.#clock.schedule(POLL_MS, () => {
      if (this.#view.synced) {
        // The label is set, so the watch reports every change. But somebody may remove the label.
        this.#schedulePoll();
        return;
      }
      this.#cancelPoll = this.#clock.schedule(POLL_TIMEOUT_MS, () => this.remove());
      void this.#view.read();
    });
  }
}
