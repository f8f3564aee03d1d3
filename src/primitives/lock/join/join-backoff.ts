import type { LeaseView } from '../../../kube/lease/lease-view.ts';
import type { LockRecord } from '../../../protocol/record.ts';
import { contentionWindowMs } from '../../../util/contention.ts';
import type { LockTarget } from '../context.ts';
import {
  CrowdBackoff,
  LONG_QUEUE,
  MAX_BACKOFF_MS,
  MAX_IDLE_MS,
  SHORT_QUEUE,
} from './crowd-backoff.ts';
import { RecordActivity } from './record-activity.ts';

/**
 * This many arrivals prove a crowd; fewer do if the queue is long. Conflicts and latency prove nothing: a busy lock and
 * a slow network cause them too.
 */
const CROWD_ARRIVALS = { always: 30, inLongQueue: 10 };
/** The end of the probing window is this many times as likely as its start, so that only a few of hundreds go first. */
const PROBE_SKEW = 256;
/** Each of the first arrivals extends the window by half a round trip, in which the next ones can show. */
const SLOW_START_ARRIVALS = 6;
/**
 * This many arrivals do not extend a window that ends in a join, so that a few contenders lose little time. A waiter in
 * its second window has already waited.
 */
const UNCOUNTED_ARRIVALS = { first: 1, second: 3 };
/**
 * However many patches compete in the API server, about one succeeds per round trip. So only a longer gap between
 * arrivals shows that they have ended.
 */
const ARRIVAL_GAP_ROUND_TRIPS = 3;
/** If the record changes more often, no patches are piling up, and a gap would only leave the lock idle. */
const CONGESTED_CHANGES_PER_ROUND_TRIP = 2;
const FEW_CONTENDERS = 10;
/** A slow CREATE lengthens the window up to this, because others may still be queued in the API server. */
const MAX_CREATE_MS = 1_000;
/** A probing waiter creates a missing record within this time, because a CREATE that conflicts costs little. */
const MAX_MISSING_MS = 500;
/** A waiter may need this many round trips to take a free lock. */
const ROUND_TRIPS_TO_ACQUIRE = 4;

/** The views through which this process has had the lock. Its next joins are paced by the handovers. */
const warmViews = new WeakSet<LeaseView>();

interface Probing {
  readonly kind: 'probing';
  readonly activity: RecordActivity;
  readonly since: number;
  /** The waiter's moment in the window, from 0 to 1. */
  readonly fraction: number;
  /** The arrivals before this window. Undefined in the first window. */
  readonly earlierArrivals: number | undefined;
}

type State =
  | { readonly kind: 'new' | 'open' }
  | Probing
  | { readonly kind: 'crowded'; readonly activity: RecordActivity; readonly crowd: CrowdBackoff };

/**
 * Decides when a waiter adds its entry, and whether that write is conditional. The API server retries an unconditional
 * patch without a backoff, so N at once cost it N²/2 tries. See docs/protocol/crowds.md.
 *
 *     new --its conditional write conflicts--> probing     waits a few round trips, and counts arrivals
 *     probing --few arrivals--> open                       sends the unconditional patch
 *     probing --many arrivals--> crowded                   sends conditional writes, with a backoff
 *     crowded --a conflict without an arrival--> open
 *     crowded --the time limit--> open
 */
export class JoinBackoff {
  readonly #target: LockTarget;
  readonly #dueAt: () => number | undefined;
  #state: State = { kind: 'open' };
  #record: LockRecord | undefined;
  #roundTripMs = 0;
  #createMs = 0;
  #createConflicts = 0;
  #arrivalAt = -Infinity;
  #conflictAt = -Infinity;
  #writeAt = -Infinity;

  /** @param dueAt - returns the deadline of the first caller, who may change during the wait */
  constructor(target: LockTarget, dueAt: () => number | undefined) {
    this.#dueAt = dueAt;
    this.#target = target;
    if (!warmViews.has(target.view)) this.#restart();
  }

  /** How long to wait before the next write, as `advance()` has scheduled it. */
  get delayMs(): number {
    return Math.max(0, Math.ceil(this.#writeAt - this.#now));
  }

  get isConditional(): boolean {
    return this.#state.kind !== 'open';
  }

  get hasConflicted(): boolean {
    return this.#conflictAt > -Infinity;
  }

  /** Whether the waiter backs off, or has done so and is about to join. */
  get isContending(): boolean {
    return this.hasConflicted && this.#state.kind !== 'new';
  }

  get isCrowded(): boolean {
    return this.#crowd !== undefined;
  }

  /** When a waiter that backs off last saw another one arrive. Undefined if it does not back off. */
  get arrivalAt(): number | undefined {
    return 'activity' in this.#state ? this.#arrivalAt : undefined;
  }

  /** A waiter near its deadline keeps its watch, to notice a free lock at once. */
  get shouldPoll(): boolean {
    const crowd = this.#crowd;
    return crowd !== undefined && crowd.shouldPoll && !this.#isTooLate(crowd.checkAt);
  }

  /** Whether a crowd has only few waiters ahead of this one, which must then join to keep the lock busy. */
  isNearFront(position: number): boolean {
    return this.isCrowded && position < SHORT_QUEUE;
  }

  /** Call it with each state of the lock before `advance()`. Returns whether the state shows an arrival. */
  observe(record: LockRecord | undefined): boolean {
    this.#record = record;
    const hasArrival = 'activity' in this.#state && this.#state.activity.observe(record);
    if (hasArrival) this.#arrivalAt = this.#now;
    return hasArrival;
  }

  /**
   * Makes the transitions that are due, and schedules the next write.
   *
   * @param position - the number of waiters ahead
   * @param isFree - whether the write would get the lock
   */
  advance(position: number, isFree: boolean): void {
    const state = this.#state;
    if (state.kind === 'probing') this.#probe(state, isFree);
    else if (state.kind === 'crowded') this.#check(state.crowd, position);
    else this.#writeAt = -Infinity;
    if (!isFree || !this.#isTooLate(this.#writeAt) || this.delayMs === 0) return;
    // A CREATE causes no retries, so the backoff can continue if it conflicts.
    if (this.#record) this.#open();
    this.#writeAt = -Infinity;
  }

  /** All processes that have lost the race for a free lock now want to join, also those that have had it before. */
  onCreateConflict(roundTripMs: number): void {
    this.#createMs = Math.min(MAX_CREATE_MS, roundTripMs);
    this.#createConflicts += 1;
    if (this.hasConflicted) return;
    // Nobody has queued between two such races, so a crowd is unlikely, and each further round trip fails more calls.
    const hasTimedOut = (this.#target.dueAt ?? Infinity) <= this.#now;
    if (this.#createConflicts > 1 && hasTimedOut) this.#open();
    else this.#restart();
    this.onResponse(roundTripMs);
  }

  /** @param latest - the cached record. In a crowd, it must have been read after the conflict */
  onConflict(latest: LockRecord | undefined): void {
    this.#conflictAt = this.#now;
    const crowd = this.#crowd;
    if (!this.isConditional) return;
    if (!crowd) this.#startWindow();
    // Processes that are known keep the record changing, so a conditional write might never succeed.
    else if (latest && !this.observe(latest) && crowd.shouldPatch(latest.queue.length))
      this.#open();
    else crowd.onConflict();
  }

  /**
   * Call it when the waiter stays out of a full queue, to which many may return at the same moment. Returns the time
   * until its next check, in milliseconds.
   */
  onFullQueue(): number {
    const crowd = this.#crowd;
    if (crowd?.shouldPoll) {
      crowd.postpone();
      return crowd.checkAt - this.#now;
    }
    this.#restart();
    return Infinity;
  }

  /** Call it with the duration of each poll, and of each write that has conflicted. */
  onResponse(roundTripMs: number): void {
    this.#roundTripMs = roundTripMs;
    this.#crowd?.onResponse(roundTripMs);
    // Requests that take no time, as in a `TestCluster`, cannot overlap in the API server.
    if (roundTripMs === 0) this.#open();
  }

  onJoined(): void {
    if (this.isConditional) this.#restart();
  }

  onGranted(): void {
    warmViews.add(this.#target.view);
  }

  #startWindow(): void {
    const earlier = this.#state.kind === 'probing' ? this.#state : undefined;
    if (earlier?.earlierArrivals !== undefined) return;
    const { spec, context } = this.#target;
    const fraction = Math.log(1 + (PROBE_SKEW - 1) * context.deps.random()) / Math.log(PROBE_SKEW);
    const activity = earlier?.activity ?? new RecordActivity(spec.mode, this.#record);
    this.#state = {
      kind: 'probing',
      activity,
      since: this.#now,
      fraction,
      earlierArrivals: earlier?.activity.arrivals,
    };
  }

  #probe({ activity, since, fraction, earlierArrivals }: Probing, isFree: boolean): void {
    const { arrivals } = activity;
    const waiting = this.#record?.queue.length ?? 0;
    if (arrivals >= (waiting >= LONG_QUEUE ? CROWD_ARRIVALS.inLongQueue : CROWD_ARRIVALS.always)) {
      const crowd = new CrowdBackoff(this.#target.context.deps, activity, this.#roundTripMs);
      this.#state = { kind: 'crowded', activity, crowd };
      this.#writeAt = crowd.checkAt;
      return;
    }
    // Entering takes one write, and joining takes two. So a waiter that has met others tries to enter once more.
    const mayEnter = this.#target.spec.mode !== 'exclusive' && earlierArrivals === undefined;
    const entersAgain = mayEnter && isFree && arrivals > 0;
    const { first, second } = UNCOUNTED_ARRIVALS;
    const uncounted = earlierArrivals === undefined ? first : earlierArrivals + second;
    const counted = mayEnter ? arrivals : Math.max(0, arrivals - uncounted);
    const gapMs = arrivals > uncounted ? this.#arrivalGapMs(activity, since) : 0;
    const gapEndsAt = Math.min(
      this.#arrivalAt + fraction * gapMs,
      since + fraction * MAX_BACKOFF_MS,
    );
    const dueAt = Math.max(since + fraction * this.#windowMs(counted), gapEndsAt);
    if (dueAt <= this.#now && !entersAgain) this.#open();
    const quietSince = Math.max(this.#arrivalAt, this.#conflictAt);
    const idleMs = this.#record ? MAX_IDLE_MS : MAX_MISSING_MS;
    this.#writeAt = isFree ? Math.min(dueAt, quietSince + fraction * idleMs) : dueAt;
  }

  #arrivalGapMs({ arrivals, changes, entries, hasRejoins }: RecordActivity, since: number): number {
    // The activity includes the round trip of the write that has conflicted.
    const roundTrips = 1 + (this.#now - since) / this.#roundTripMs;
    if (changes > CONGESTED_CHANGES_PER_ROUND_TRIP * roundTrips) return 0;
    // A gap would cost few contenders time if the lock has room for all of them, or if others overtake them.
    const { mode, of = 1, weight = 1 } = this.#target.spec;
    const hasRoom = mode === 'shared' || (arrivals + 1) * weight <= of;
    const isCostly = Math.max(arrivals, entries) <= FEW_CONTENDERS && (hasRoom || hasRejoins);
    return isCostly ? 0 : ARRIVAL_GAP_ROUND_TRIPS * this.#roundTripMs;
  }

  #windowMs(arrivals: number): number {
    const roundTripMs = this.#roundTripMs;
    const first = Math.min(SLOW_START_ARRIVALS, arrivals);
    const extensionMs =
      (first * roundTripMs) / 2 + contentionWindowMs(arrivals - first, roundTripMs);
    return Math.min(MAX_BACKOFF_MS, Math.max(roundTripMs, this.#createMs) + extensionMs);
  }

  #check(crowd: CrowdBackoff, position: number): void {
    crowd.check(position);
    if (crowd.isOver) this.#open();
    this.#writeAt = crowd.checkAt;
  }

  #restart(): void {
    if (this.#target.spec.contenders !== 'few') this.#state = { kind: 'new' };
  }

  #open(): void {
    this.#state = { kind: 'open' };
  }

  #isTooLate(moment: number): boolean {
    return moment + ROUND_TRIPS_TO_ACQUIRE * this.#roundTripMs > (this.#dueAt() ?? Infinity);
  }

  get #crowd(): CrowdBackoff | undefined {
    return this.#state.kind === 'crowded' ? this.#state.crowd : undefined;
  }

  get #now(): number {
    return this.#target.context.deps.clock.now();
  }
}
