import type { Clock } from '../../util/clock.ts';
import type { VirtualTime } from './time.ts';

/** When virtual time starts: milliseconds since the epoch. */
const EPOCH = Date.UTC(2026, 0, 1);

const ROUNDING_MS = 1e-6;

/** The machine of one simulated process. It can be stopped, killed or cut off. */
export class Host implements Clock {
  readonly #time: VirtualTime;
  /** The active timers, each with the place that has set it. */
  readonly #timers = new Set<{ source: Error | undefined }>();
  #state: 'running' | 'paused' | 'crashed' = 'running';
  #deferred: (() => void)[] = [];
  /** Until when the current code keeps the process busy. */
  #busyUntil = 0;
  /** Whether somebody looks at the process from outside. */
  #watched = false;
  /** The error of its wall clock: milliseconds. */
  skew = 0;
  /** The speed of its clocks: with 1.1 they gain six seconds a minute. */
  rate = 1;
  /** Whether no packet reaches or leaves it. */
  cut = false;
  /**
   * Called whenever the process reads its clock or sends something. Returns for how many milliseconds it stops there.
   */
  hesitation: (() => number) | undefined;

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

  /** Whether to record where timers are set, which is slow. */
  static tracing = false;

  now(): number {
    this.hesitate();
    return this.localOf(this.reached);
  }

  wall(): number {
    return EPOCH + this.localOf(this.reached) + this.skew;
  }

  /** The value of its monotonic clock at this true time. */
  localOf(moment: number): number {
    return moment * this.rate;
  }

  /** The true time that the current code has reached. After a stall it is later than now. */
  get reached(): number {
    return this.#watched ? this.#time.now : Math.max(this.#time.now, this.#busyUntil);
  }

  /** Whether it would react at once. */
  get awake(): boolean {
    return this.#state === 'running' && this.#busyUntil <= this.#time.now;
  }

  /** Reads something from the process, even if that is stopped. */
  peek<T>(look: () => T): T {
    this.#watched = true;
    try {
      return look();
    } finally {
      this.#watched = false;
    }
  }

  /**
   * Stops the process for a while in the middle of its code. Then the code continues with a later
   * clock, and everything else has waited.
   */
  stall(duration: number): void {
    this.#busyUntil = this.reached + duration;
  }

  /** The process may stop here, see `hesitation`. */
  hesitate(): void {
    if (this.#watched || !this.hesitation) return;
    const duration = this.hesitation();
    if (duration > 0) this.stall(duration);
  }

  schedule(delay: number, task: () => void): () => void {
    const timer = { source: Host.tracing ? new Error('set here') : undefined };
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

  /** Runs a task in the process: at once, when the process continues, or never. */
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
    // A timer never fires too early by the clock of its process.
    return this.rate === 1 ? late + delay : late + Math.max(0, delay) / this.rate + ROUNDING_MS;
  }
}

export function wallOf(time: VirtualTime): number {
  return EPOCH + time.now;
}
