import type { LeaseView } from '../../kube/lease/lease-view.ts';
import { expectedLabel, LABELED_WAITERS } from '../../protocol/front-labels.ts';
import type { LockRecord } from '../../protocol/record.ts';
import type { Clock } from '../../util/clock.ts';

/** A waiter that receives no events reads the lock this often, because those ahead may die or never set its label. */
const POLL_MS = 2_000;
/** The filter is removed unless a poll shows within this time that the lock has changed hands. */
const POLL_TIMEOUT_MS = 500;
/**
 * The mean times per handover at which filtering starts and stops. On a slow lock, the polls would cost the API server
 * more than the events that the filter saves.
 */
const FAST_HANDOVER_MS = 150;
const SLOW_HANDOVER_MS = 400;
/** With fewer waiters, the read before each join would cost more than the filter saves. */
const MIN_WAITERS = 10;
/** The mean is taken over this many handovers, or over `POLL_MS` if that is shorter. */
const SAMPLE_HANDOVERS = 12;
/** Each change of the filter opens a new watch, so a filter that was removed stays off for this long. */
const COOLDOWN_MS = 5_000;

interface Progress {
  readonly version: bigint;
  readonly handovers: number;
  readonly at: number;
}

/** Filters the watch of a waiter by its front label, while the waiter is far back in a fast queue. */
export class WatchFilter {
  static readonly #known = new WeakMap<LeaseView, WatchFilter>();
  readonly #view: LeaseView;
  readonly #clock: Clock;
  #latest: Progress | undefined;
  #sampleStart: Progress | undefined;
  #handoverMs = Number.POSITIVE_INFINITY;
  #removedAt = Number.NEGATIVE_INFINITY;
  #cancelPoll: (() => void) | undefined;

  /** Consecutive attempts share the filter, as they share the watch. */
  static of(view: LeaseView, clock: Clock): WatchFilter {
    const filter = WatchFilter.#known.get(view) ?? new WatchFilter(view, clock);
    WatchFilter.#known.set(view, filter);
    return filter;
  }

  private constructor(view: LeaseView, clock: Clock) {
    this.#view = view;
    this.#clock = clock;
  }

  /** @param index - the waiter's queue position, from 0 */
  update(record: LockRecord, index: number): void {
    const before = this.#latest?.handovers;
    this.#measure(record);
    const label = this.#isWorthwhile(record, index) ? expectedLabel(record, index) : undefined;
    if (label === undefined) {
      this.remove();
      return;
    }
    this.#view.startWatch(label);
    if (this.#latest?.handovers !== before || !this.#cancelPoll) this.#schedulePoll();
  }

  /** Watches every change again. */
  remove(): void {
    this.stopPolling();
    if (!this.#view.isFiltered) return;
    this.#removedAt = this.#clock.now();
    this.#view.startWatch();
  }

  stopPolling(): void {
    this.#cancelPoll?.();
    this.#cancelPoll = undefined;
  }

  #isWorthwhile({ queue }: LockRecord, index: number): boolean {
    if (this.#clock.now() < this.#removedAt + COOLDOWN_MS) return false;
    const isFar = index >= LABELED_WAITERS;
    if (this.#view.isFiltered) return !isFar || this.#handoverMs <= SLOW_HANDOVER_MS;
    return isFar && queue.length >= MIN_WAITERS && this.#handoverMs <= FAST_HANDOVER_MS;
  }

  #measure({ version, lease }: LockRecord): void {
    // Behind a filter, an unchanged cache does not show that the lock is unchanged.
    if (version === this.#latest?.version) return;
    const latest = { version, handovers: lease.spec?.leaseTransitions ?? 0, at: this.#clock.now() };
    this.#latest = latest;
    this.#sampleStart ??= latest;
    // The count restarts if the Lease is created again.
    const handovers = Math.max(0, latest.handovers - this.#sampleStart.handovers);
    const elapsed = latest.at - this.#sampleStart.at;
    if (handovers < SAMPLE_HANDOVERS && elapsed < POLL_MS) return;
    this.#handoverMs = elapsed / handovers;
    this.#sampleStart = latest;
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
