import { contentionWindowMs } from '../../../util/contention.ts';
import type { Deps } from '../../../util/deps.ts';
import type { RecordActivity } from './record-activity.ts';

/** How long a waiter that backs off may leave a free lock idle. See docs/protocol/progress.md. */
export const MAX_IDLE_MS = 2_000;
/** A waiter near the front backs off for a random 1 to 2 times this long. Then it joins, whatever that costs. */
export const MAX_BACKOFF_MS = 10_000;
/** This many waiters keep a fast lock busy. Each further one only makes all writes larger and slower. */
export const SHORT_QUEUE = 4;
export const LONG_QUEUE = 20;
/** A record changes fast if it changes at least this often, or every other round trip. */
const FAST_CHANGE_MS = 250;
/** Conditional writes serve a crowd well enough if a process arrives at least this often. */
const FAST_ARRIVAL_MS = 100;
/** A waiter polls for this long after the record has changed fast, because a new watch costs a TLS handshake. */
const KEEP_POLLING_MS = 10_000;
/** The checks of a large crowd load the API server, so each millisecond of a slow round trip lengthens the delay. */
const OVERLOAD = { fromMs: 100, factor: 20, maxMs: 8_000 };

/** The counters of a {@link RecordActivity} at the start of a delay. */
interface Sample {
  readonly at: number;
  readonly arrivals: number;
  readonly changes: number;
  readonly handovers: number;
}

/** The backoff of a waiter that knows of a crowd. It checks the record at random times, and writes only after a check. */
export class CrowdBackoff {
  readonly #deps: Deps;
  readonly #activity: RecordActivity;
  #sample: Sample;
  #conflicts = 0;
  #checkAt = 0;
  #isChecked = false;
  #endsAt = 0;
  #fastAt: number;
  /** The shorter of the last two round trips, because a single slow one may only have met a fault. */
  #roundTripMs: number;
  #lastRoundTripMs: number;

  constructor(deps: Deps, activity: RecordActivity, roundTripMs: number) {
    this.#deps = deps;
    this.#activity = activity;
    this.#sample = this.#takeSample();
    this.#fastAt = this.#sample.at;
    this.#roundTripMs = this.#lastRoundTripMs = roundTripMs;
    this.postpone();
  }

  get checkAt(): number {
    return this.#checkAt;
  }

  /** Whether the waiter must now send the unconditional patch. */
  get isOver(): boolean {
    return this.#isChecked && this.#now >= this.#endsAt;
  }

  /** Whether one read at the next check costs less than the events until then. */
  get shouldPoll(): boolean {
    return this.#now < this.#fastAt + KEEP_POLLING_MS;
  }

  /**
   * Whether to send the patch after a conflict that no arrival has caused. A long queue that only drains is no reason:
   * hundreds would conclude the same, and their patches of a large record would stall the handovers.
   */
  shouldPatch(waiting: number): boolean {
    if (waiting >= LONG_QUEUE && !this.#activity.hasRejoins) return false;
    const { at, arrivals } = this.#sample;
    return (this.#activity.arrivals - arrivals) * FAST_ARRIVAL_MS < this.#now - at;
  }

  /**
   * Does the check, if it is due. The waiter may write unless `checkAt` is then in the future.
   *
   * @param position - the number of waiters ahead
   */
  check(position: number): void {
    const now = this.#now;
    if (now < this.#checkAt || this.#isChecked) return;
    this.#isChecked = true;
    const { at, changes, handovers } = this.#sample;
    const changeEveryMs = (now - at) / (this.#activity.changes - changes);
    const isFast = changeEveryMs < Math.max(FAST_CHANGE_MS, 2 * this.#roundTripMs);
    if (isFast) this.#fastAt = now;
    if (position < SHORT_QUEUE) return;
    // Callers that time out also make a stuck lock change fast, and deadlock detection sees only waiters that have joined.
    if (isFast && this.#activity.handovers !== handovers) this.postpone();
    else this.#restartTimeLimit();
  }

  /** Waits for another check. The waiter has others ahead, so this time does not count towards the limit. */
  postpone(): void {
    this.#restartTimeLimit();
    this.#scheduleCheck();
  }

  onResponse(roundTripMs: number): void {
    this.#roundTripMs = Math.min(roundTripMs, this.#lastRoundTripMs);
    this.#lastRoundTripMs = roundTripMs;
  }

  onConflict(): void {
    this.#conflicts += 1;
    this.#scheduleCheck();
  }

  #restartTimeLimit(): void {
    this.#endsAt = this.#now + MAX_BACKOFF_MS * (1 + this.#deps.random());
  }

  #scheduleCheck(): void {
    const roundTripMs = this.#roundTripMs;
    const contenders = this.#activity.arrivals * 2 ** this.#conflicts;
    // The window also grows with the time in the crowd, which is long only if the crowd is large.
    const windowMs =
      roundTripMs + contentionWindowMs(contenders, roundTripMs) + 2 * (this.#now - this.#sample.at);
    const overloadMs = Math.min(
      OVERLOAD.maxMs,
      OVERLOAD.factor * Math.max(0, roundTripMs - OVERLOAD.fromMs),
    );
    const maxMs = Math.min(MAX_IDLE_MS, windowMs) + overloadMs;
    const minMs = Math.min(MAX_IDLE_MS / 2, windowMs / 3);
    this.#sample = this.#takeSample();
    this.#checkAt = this.#now + Math.ceil(minMs + this.#deps.random() * (maxMs - minMs));
    this.#isChecked = false;
  }

  #takeSample(): Sample {
    const { arrivals, changes, handovers } = this.#activity;
    return { at: this.#now, arrivals, changes, handovers };
  }

  get #now(): number {
    return this.#deps.clock.now();
  }
}
