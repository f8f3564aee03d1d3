import { workerOf, type Entry, type Line, type WorkerProcess } from './history.ts';

/** A call that is waiting to acquire a lock. */
export type Wait = Extract<Line, { type: 'wait' }> & { readonly from: WorkerProcess };

/** Tracks the waiting calls while the history entries are read in time order. */
export class Waits {
  readonly #open = new Set<Wait>();
  readonly #latest = new Map<string, WorkerProcess>();

  /**
   * Processes one history entry.
   *
   * @returns the acquire call that the entry starts or completes. A completed call stays tracked until
   *   {@link Waits.end}.
   */
  see({ from, line }: Entry): Wait | undefined {
    const worker = workerOf(from.process);
    const before = this.#latest.get(worker);
    if (before !== from) {
      this.#latest.set(worker, from);
      // The worker's previous process is dead, so its calls no longer wait.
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

  /**
   * Stops tracking a completed acquire call. Use this method only after all rules have processed the last history entry
   * of that call.
   */
  end(wait: Wait): void {
    this.#open.delete(wait);
  }

  waitingFor(lock: string): Wait[] {
    return [...this.#open].filter((wait) => wait.lock === lock);
  }

  /**
   * Returns the time at which the oldest live waiter began to wait for the lock. Returns `now` if there is no waiter.
   */
  longest(lock: string, now: number): number {
    let earliest = now;
    for (const { from, how, at } of this.waitingFor(lock)) {
      // Skip downgrades: their callers already hold the lock, so they are not waiters.
      if (how === 'downgrade') continue;
      if (from.killed === undefined || from.killed.at > now) earliest = Math.min(earliest, at);
    }
    return earliest;
  }
}
