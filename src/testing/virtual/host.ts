import type { Clock } from '../../util/clock.ts';
import type { VirtualTime } from './time.ts';

/** The wall-clock time at which virtual time is zero, as Unix time in ms. */
const EPOCH = Date.UTC(2026, 0, 1);

const ROUNDING_MS = 1e-6;

/** The machine of one simulated process. It can be paused, crashed or disconnected. */
export class VirtualHost implements Clock {
  readonly #time: VirtualTime;
  /** The active timers. If `tracing` is on, each timer has the stack trace of its creation. */
  readonly #timers = new Set<{ source: Error | undefined }>();
  #state: 'running' | 'paused' | 'crashed' = 'running';
  #deferred: (() => void)[] = [];
  /** The virtual time until which the process is stalled. */
  #busyUntil = 0;
  /** True during `peek()`, while a test inspects the process. */
  #peeking = false;
  /** The offset of the wall clock, in milliseconds. */
  skew = 0;
  /** The speed of this machine's clocks relative to virtual time. For example, 1.1 makes them run 10 % fast. */
  rate = 1;
  /** Whether the process is disconnected from the network. */
  cut = false;
  /**
   * Lets a test freeze the process. Called whenever the process reads its clock or sends something. Returns the
   * duration of the freeze in milliseconds.
   */
  stallHook: (() => number) | undefined;

  constructor(time: VirtualTime) {
    this.#time = time;
  }

  get state(): 'running' | 'paused' | 'crashed' {
    return this.#state;
  }

  /** The number of active timers. */
  get timers(): number {
    return this.#timers.size;
  }

  /** Where the active timers were set, for the message of a failed test. */
  get timerSources(): string {
    return [...this.#timers].map(({ source }) => source?.stack ?? '').join('\n');
  }

  /** Whether to record a stack trace for each new timer. Recording is slow. */
  static tracing = false;

  now(): number {
    this.maybeStall();
    return this.localOf(this.reached);
  }

  wall(): number {
    return EPOCH + this.localOf(this.reached) + this.skew;
  }

  /** Converts global virtual time to the monotonic clock of this process. */
  localOf(moment: number): number {
    return moment * this.rate;
  }

  /**
   * The virtual time as the running code sees it. After `stall()`, this value is ahead of the global virtual time until
   * the simulation catches up.
   */
  get reached(): number {
    return this.#peeking ? this.#time.now : Math.max(this.#time.now, this.#busyUntil);
  }

  /** Whether the process is running and not stalled. */
  get awake(): boolean {
    return this.#state === 'running' && this.#busyUntil <= this.#time.now;
  }

  /**
   * Lets a test read the process's state without side effects. `read` sees the simulation's current time, and does not
   * trigger `stallHook`.
   */
  peek<T>(read: () => T): T {
    this.#peeking = true;
    try {
      return read();
    } finally {
      this.#peeking = false;
    }
  }

  /**
   * Simulates a pause, such as garbage collection, in the middle of synchronous code. The process's clock jumps forward
   * by `duration`. The process's other tasks are delayed by the same time.
   */
  stall(duration: number): void {
    this.#busyUntil = this.reached + duration;
  }

  /** Stalls the process if `stallHook` returns a duration. */
  maybeStall(): void {
    if (this.#peeking || !this.stallHook) return;
    const duration = this.stallHook();
    if (duration > 0) this.stall(duration);
  }

  schedule(delay: number, task: () => void): () => void {
    const timer = { source: VirtualHost.tracing ? new Error('set here') : undefined };
    this.#timers.add(timer);
    const cancel = this.#time.schedule(this.#trueDelay(delay), () => {
      this.run(() => {
        if (this.#timers.delete(timer)) task();
      });
    });
    return () => {
      this.#timers.delete(timer);
      cancel();
    };
  }

  /** Runs a task in the process. A pause or stall delays the task. After a crash, the task never runs. */
  run(task: () => void): void {
    if (this.#state === 'crashed') return;
    if (this.#state === 'paused') this.#deferred.push(task);
    else if (this.#busyUntil <= this.#time.now) task();
    else this.#time.schedule(this.#busyUntil - this.#time.now, () => this.run(task));
  }

  pause(): void {
    if (this.#state === 'running') this.#state = 'paused';
  }

  resume(): void {
    if (this.#state !== 'paused') return;
    this.#state = 'running';
    for (const task of this.#deferred) this.#time.schedule(0, () => this.run(task));
    this.#deferred = [];
  }

  crash(): void {
    this.#state = 'crashed';
    this.#timers.clear();
  }

  #trueDelay(delay: number): number {
    const late = this.reached - this.#time.now;
    // Round up, so that a timer never fires early by the clock of its process.
    return this.rate === 1 ? late + delay : late + Math.max(0, delay) / this.rate + ROUNDING_MS;
  }
}

export function wallTimeOf(time: VirtualTime): number {
  return EPOCH + time.now;
}
