import { isAborted, unlessAborted } from '../util/abort.ts';
import { pause, type Clock } from '../util/clock.ts';
import { Wakeup } from '../util/wakeup.ts';

/** The delay doubles with each try: eight tries take a minute. */
const FIRST_RETRY_MS = 125;
const MOST_TRIES = 8;

interface BacklogOptions<Value> {
  /** Of several values with the same key, only the latest is processed. The default is the value as text. */
  readonly keyOf?: (value: Value) => string;
  /** Values of one lane are processed together, one batch after the other. Lanes run side by side. */
  readonly laneOf?: (value: Value) => string;
  /** After how many failures a value is dropped. */
  readonly mostTries?: number;
}

/** Values to process, now or later, and again if that failed. */
export class Backlog<Value> {
  readonly #clock: Clock;
  readonly #keyOf: (value: Value) => string;
  readonly #laneOf: (value: Value) => string;
  readonly #mostTries: number;
  readonly #pending = new Map<string, Value>();
  readonly #tries = new Map<string, number>();
  readonly #planned = new Map<string, { readonly at: number; readonly cancel: () => void }>();
  readonly #wakeup = new Wakeup();
  #signal: AbortSignal | undefined;

  constructor(clock: Clock, options: BacklogOptions<Value> = {}) {
    this.#clock = clock;
    this.#keyOf = options.keyOf ?? String;
    this.#laneOf = options.laneOf ?? String;
    this.#mostTries = options.mostTries ?? MOST_TRIES;
  }

  add(value: Value): void {
    this.#pending.set(this.#keyOf(value), value);
    this.#wakeup.wake();
  }

  /** Processes what is added until the signal aborts. Call {@link tried} for each value. */
  async run(signal: AbortSignal, work: (values: readonly Value[]) => Promise<void>): Promise<void> {
    this.#signal = signal;
    const lanes = new Map<string, Promise<void>>();
    const runLane = async (lane: string): Promise<void> => {
      for (let values; (values = this.#take(lane)).length > 0;) await work(values);
      lanes.delete(lane);
    };
    while (!signal.aborted) {
      for (const value of this.#pending.values()) {
        const lane = this.#laneOf(value);
        if (!lanes.has(lane)) lanes.set(lane, runLane(lane));
      }
      await unlessAborted(this.#wakeup.wait(), signal);
    }
    for (const { cancel } of this.#planned.values()) cancel();
    this.#planned.clear();
    await Promise.all(lanes.values());
  }

  #take(lane: string): readonly Value[] {
    if (this.#signal?.aborted) return [];
    const values = [...this.#pending.values()].filter((value) => this.#laneOf(value) === lane);
    for (const value of values) this.#pending.delete(this.#keyOf(value));
    return values;
  }

  /** The value has been processed. If that failed, it is tried again later, but not for ever. */
  tried(value: Value, isDone: boolean): void {
    const key = this.#keyOf(value);
    const tries = (this.#tries.get(key) ?? 0) + 1;
    if (isDone || tries > this.#mostTries) {
      this.#tries.delete(key);
      return;
    }
    this.#tries.set(key, tries);
    this.addLater(value, FIRST_RETRY_MS * 2 ** Math.min(tries, MOST_TRIES));
  }

  /** Adds the value after `delay` milliseconds, unless it is planned for an earlier time. */
  addLater(value: Value, delay: number): void {
    // The next leader looks at everything.
    if (this.#signal?.aborted) return;
    const key = this.#keyOf(value);
    const at = this.#clock.now() + delay;
    const planned = this.#planned.get(key);
    if (planned && planned.at <= at) return;
    planned?.cancel();
    const cancel = this.#clock.schedule(delay, () => {
      this.#planned.delete(key);
      // If the key was added meanwhile, that value is newer.
      if (!this.#pending.has(key)) this.add(value);
    });
    this.#planned.set(key, { at, cancel });
  }
}

/** With this rate, a failed node with 500 sessions takes 4 s. */
const PACE = { burst: 100, perSecond: 100 };
/** Revocations in one namespace at a time, so that a namespace whose writes hang or fail does not delay others. */
const CONCURRENCY = 8;
/**
 * Sessions that somebody waits for go first. Still, every tenth turn goes to the oldest one if it
 * has been queued for a minute.
 */
const LONG_MS = 60_000;
const TURNS_OF_ORDER = 10;

/** Revokes one session. It must not reject. */
interface Revocation {
  readonly namespace: string;
  /** When the longest wait for its locks began, by the waiter's wall clock. Infinite if nobody waits. */
  readonly awaitedSince: number;
  readonly run: () => Promise<boolean>;
}

interface Turn extends Revocation {
  /** By our clock. */
  readonly addedAt: number;
  readonly end: (isDone: boolean | undefined) => void;
}

/**
 * Orders all revocations: the session that somebody has waited for longest goes first. The choice
 * is made when a turn is free, as more urgent sessions may have been added.
 */
export class ReclaimQueue {
  readonly #clock: Clock;
  readonly #rate: RateLimit;
  readonly #waiting = new Set<Turn>();
  readonly #running = new Map<Turn, Promise<void>>();
  readonly #wakeup = new Wakeup();
  #turnsGiven = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#rate = new RateLimit(clock, PACE);
  }

  /**
   * Runs the revocation when it is its turn, while {@link run} runs.
   *
   * @returns its result; undefined if this operator stopped leading before
   */
  add(revocation: Revocation): Promise<boolean | undefined> {
    return new Promise((end) => {
      this.#waiting.add({ ...revocation, addedAt: this.#clock.now(), end });
      this.#wakeup.wake();
    });
  }

  /** Works the queue off until the signal aborts, and then waits for what runs. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      while (!this.#next() && !isAborted(signal)) await unlessAborted(this.#wakeup.wait(), signal);
      await this.#rate.turn(signal);
      const turn = isAborted(signal) ? undefined : this.#next();
      if (!turn) continue;
      this.#turnsGiven += 1;
      this.#waiting.delete(turn);
      this.#running.set(turn, this.#work(turn));
    }
    for (const { end } of this.#waiting) end(undefined);
    this.#waiting.clear();
    await Promise.all(this.#running.values());
  }

  async #work(turn: Turn): Promise<void> {
    const isDone = await turn.run();
    this.#running.delete(turn);
    turn.end(isDone);
    this.#wakeup.wake();
  }

  #next(): Turn | undefined {
    const running = Map.groupBy(this.#running.keys(), ({ namespace }) => namespace);
    let longestHere: Turn | undefined;
    let longestAwaited: Turn | undefined;
    for (const turn of this.#waiting) {
      if ((running.get(turn.namespace)?.length ?? 0) >= CONCURRENCY) continue;
      longestHere ??= turn;
      if (!longestAwaited || turn.awaitedSince < longestAwaited.awaitedSince) longestAwaited = turn;
    }
    if (!longestHere || (this.#turnsGiven + 1) % TURNS_OF_ORDER !== 0) return longestAwaited;
    return this.#clock.now() - longestHere.addedAt > LONG_MS ? longestHere : longestAwaited;
  }
}

/**
 * Limits a rate: `burst` turns at once, then `perSecond` turns a second, in the order of the calls.
 * It protects the API server when thousands of sessions die at once.
 */
export class RateLimit {
  readonly #clock: Clock;
  readonly #burst: number;
  readonly #interval: number;
  /** When all of the burst is available again. */
  #fullAt = 0;

  constructor(clock: Clock, limits: { burst: number; perSecond: number }) {
    this.#clock = clock;
    this.#burst = limits.burst;
    this.#interval = 1_000 / limits.perSecond;
  }

  /** Resolves when the caller may go on, or when the signal aborts. */
  async turn(signal: AbortSignal): Promise<void> {
    const now = this.#clock.now();
    this.#fullAt = Math.max(this.#fullAt, now) + this.#interval;
    const wait = this.#fullAt - now - this.#burst * this.#interval;
    if (wait > 0) await pause(this.#clock, wait, signal);
  }
}
