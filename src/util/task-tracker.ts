import { AsyncLocalStorage } from 'node:async_hooks';

/** A running application callback ("work") that is protected by a lock, a leadership or a similar hold. */
interface Work {
  /** A description for messages, such as `lock invoices`. */
  readonly what: string;
  readonly of: TaskTracker;
  /** The `close` calls that this work is waiting for. */
  readonly closes: Set<PendingClose>;
  /** The number of this work's holds that have not been lost. */
  holds: number;
  /** Whether `close` no longer waits for this work. */
  isOver: boolean;
}

interface PendingClose {
  readonly of: TaskTracker;
  readonly end: () => void;
}

/** The work that the current async context belongs to, innermost last. */
const currentWork = new AsyncLocalStorage<readonly Work[]>();
/**
 * The pending `close` calls made inside work. Shared by all clients, because the work of one client may close another.
 */
const closing = new Set<PendingClose>();

/**
 * Tracks the work that a client waits for when it is closed. That can deadlock: work may close its own client, or the
 * work of two clients may each close the other. Such `close` calls resolve early; see {@link breakDeadlocks}.
 */
export class TaskTracker {
  readonly #running = new Set<Work>();
  /** The number of running tasks, including those that have lost their locks. */
  #unfinished = 0;
  readonly #onFinished: (() => void)[] = [];

  get names(): readonly string[] {
    return [...new Set([...this.#running].map(({ what }) => what))];
  }

  /** Runs a task that `close` has to wait for. */
  async run<T>(what: string, task: () => Promise<T>): Promise<T> {
    const work: Work = { what, of: this, closes: new Set(), holds: 0, isOver: false };
    // Drop finished outer work. Otherwise a chain of tasks that each start the next would never be garbage collected.
    const outer = (currentWork.getStore() ?? []).filter(({ isOver }) => !isOver);
    this.#running.add(work);
    this.#unfinished += 1;
    try {
      return await currentWork.run([...outer, work], task);
    } finally {
      this.leave(work);
      this.#unfinished -= 1;
      if (this.#unfinished === 0) for (const resolve of this.#onFinished.splice(0)) resolve();
    }
  }

  /** Resolves when all work has ended, including work that has lost its locks and may never end. */
  finished(): Promise<void> {
    if (this.#unfinished === 0) return Promise.resolve();
    return new Promise((resolve) => this.#onFinished.push(resolve));
  }

  /** Stops waiting for this work, because it has ended or lost all its holds. */
  leave(work: Work): void {
    work.isOver = true;
    if (this.#running.delete(work)) breakDeadlocks();
  }

  /**
   * Resolves when `closed` does. If called inside work that `close` would wait for, it resolves once all other work has
   * ended.
   */
  untilClosed(closed: Promise<void>): Promise<void> {
    const works = currentWork.getStore() ?? [];
    if (works.length === 0) return closed;
    return new Promise((resolve) => {
      const end = (): void => {
        closing.delete(close);
        for (const { closes } of works) closes.delete(close);
        resolve();
      };
      const close: PendingClose = { of: this, end };
      closing.add(close);
      for (const { closes } of works) closes.add(close);
      void closed.then(end);
      breakDeadlocks();
    });
  }

  /** Returns, for each running work, its pending calls that close one of `clients`. */
  closesOf(clients: ReadonlySet<TaskTracker>): readonly (readonly PendingClose[])[] {
    return [...this.#running].map(({ closes }) => [...closes].filter(({ of }) => clients.has(of)));
  }
}

/**
 * Finds sets of clients in which all work is waiting for one of these clients to close, and resolves those `close`
 * calls.
 */
function breakDeadlocks(): void {
  const stuck = new Set([...closing].map(({ of }) => of));
  const isStuck = (client: TaskTracker): boolean => {
    const closes = client.closesOf(stuck);
    return closes.length > 0 && closes.every(({ length }) => length > 0);
  };
  for (let free; (free = [...stuck].find((client) => !isStuck(client)));) stuck.delete(free);
  for (const { end } of [...stuck].flatMap((client) => client.closesOf(stuck).flat())) end();
}

/** Whether the current async context belongs to running work. */
export function isInsideWork(): boolean {
  return (currentWork.getStore() ?? []).some(({ isOver }) => !isOver);
}

/** Runs `task` outside of any work, so that a `close` call in it waits for everything. */
export function outsideOfWork<T>(task: () => T): T {
  return currentWork.run([], task);
}

/**
 * Adds a hold to the current work. Call the returned function once if the hold is lost: `close` does not wait for work
 * that has lost all its holds.
 */
export function registerHold(): () => void {
  const work = currentWork.getStore()?.at(-1);
  if (!work) return () => undefined;
  work.holds += 1;
  return () => {
    work.holds -= 1;
    if (work.holds === 0) work.of.leave(work);
  };
}
