import os from 'node:os';
import { syncBuiltinESMExports } from 'node:module';

/** The simulated drift and offset of a worker's clocks. */
export interface ClockSettings {
  /** The clock rate: 1.02 gains 20 ms per second. */
  readonly rate: number;
  /** How far the wall clock is ahead, in milliseconds. */
  readonly offset: number;
}

/**
 * Simulates the clocks of another machine in this process. All clocks that the library reads run at a different rate,
 * and the wall clock has an offset. `process.hrtime` stays accurate, because the timestamps in the history come from
 * `process.hrtime`.
 *
 * libfaketime is not used: it cannot combine a rate with an offset, and it leaves no clock accurate.
 */
export class WorkerClock {
  readonly #rate: number;
  readonly #setTimeout = globalThis.setTimeout;
  #offset: number;

  constructor({ rate, offset }: ClockSettings) {
    this.#rate = rate;
    this.#offset = offset;
    this.#shiftDate();
    this.#scaleTimers();
  }

  /** Converts a duration on this clock to real milliseconds. */
  trueLength(milliseconds: number): number {
    return milliseconds / this.#rate;
  }

  /** Steps the wall clock, as an administrator or NTP would. */
  jump(milliseconds: number): void {
    this.#offset += milliseconds;
  }

  #shiftDate(): void {
    const TrueDate = Date;
    const beginning = TrueDate.now();
    const wall = (): number => beginning + (TrueDate.now() - beginning) * this.#rate + this.#offset;
    globalThis.Date = class extends TrueDate {
      constructor(...args: [] | [number | string | Date]) {
        super(args[0] ?? wall());
      }

      static override now(): number {
        return wall();
      }
    } as DateConstructor;
  }

  #scaleTimers(): void {
    const now = performance.now.bind(performance);
    const { uptime } = os;
    Object.defineProperty(performance, 'now', { value: () => now() * this.#rate });
    os.uptime = () => uptime() * this.#rate;
    syncBuiltinESMExports();
    const slow = (task: () => void, delay = 0): NodeJS.Timeout =>
      this.#setTimeout(task, delay / this.#rate);
    globalThis.setTimeout = Object.assign(slow, this.#setTimeout);
  }
}
