import { workerOf, type Entry, type Line, type WorkerProcess } from './history.ts';

/** A call that has not been answered. */
export type Wait = Extract<Line, { type: 'wait' }> & { readonly from: WorkerProcess };

/** The calls that wait at each moment, read in the order of time. */
export class Waits {
  readonly #open = new Set<Wait>();
  readonly #latest = new Map<string, WorkerProcess>();

  /** @returns the call that begins to wait, or is answered: see {@link Waits.end} */
  see({ from, line }: Entry): Wait | undefined {
    const worker = workerOf(from.process);
    const before = this.#latest.get(worker);
    if (before !== from) {
      this.#latest.set(worker, from);
      // It is dead, and waits for nothing.
      for (const wait of this.#open) if (wait.from === before) this.#open.delete(wait);
    }
    if (line.type === 'wait') {
      const wait = { ...line, from };
      this.#open.add(wait);
      return wait;
    }
    if (line.type !== 'held' && line.type !== 'unheld') return undefined;
    return [...this.#open].find((wait) => wait.from === from && wait.call === line.call);
  }

  /** To be called when everybody has seen that it was answered. */
  end(wait: Wait): void {
    this.#open.delete(wait);
  }

  /** Since when somebody who is alive waits for the lock; that moment itself when nobody does. */
  longest(lock: string, now: number): number {
    let earliest = now;
    for (const { from, lock: wanted, how, at } of this.#open) {
      // Who downgrades holds.
      if (wanted !== lock || how === 'downgrade') continue;
      if (from.killed === undefined || from.killed.at > now) earliest = Math.min(earliest, at);
    }
    return earliest;
  }
}
