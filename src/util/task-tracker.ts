import { AsyncLocalStorage } from 'node:async_hooks';

/** A running application callback ("work") that is protected by a lock, a leadership or a similar hold. */
interface Work {
  /** A description for messages, such as `lock invoices`. */
  readonly what: string;
  readonly of: TaskTracker;
  /** The pending `close()` calls that this callback has made. */
  readonly closes: Set<PendingClose>;
  /** The number of locks or leaderships that this callback has acquired and not lost. */
  holds: number;
  /** Whether `close()` has stopped waiting for this callback, because it has ended or lost all its locks. */
  isOver: boolean;
}

interface PendingClose {
  readonly of: TaskTracker;
  readonly end: () => void;
}

/** The stack of application callbacks in which the current async context runs, with the innermost one last. */
const currentWork = new AsyncLocalStorage<readonly Work[]>();
/**
 * The pending `close()` calls that application callbacks have made. The set is shared by all clients, because a
 * callback of one client may close another client.
 */
const closing = new Set<PendingClose>();

/**
 * Tracks the running application callbacks ("work") of one client, so that `close()` can wait for them.
 *
 * Waiting could deadlock: a callback may close its own client, or callbacks of two clients may each close the other
 * client. {@link breakDeadlocks} resolves such `close()` calls early.
 */
export class TaskTracker {
  readonly #running = new Set<Work>();
  /** The number of running tasks, including those that have lost their locks. */
  #unfinished = 0;
  readonly #onFinished: (() => void)[] = [];

  get names(): readonly string[] {
    return [...new Set([...this.#running].map(({ what }) => what))];
  }

  /** Runs `task` and registers it, so that `close()` waits for it. */
  async run<T>(what: string, task: () => Promise<T>): Promise<T> {
    const work: Work = { what, of: this, closes: new Set(), holds: 0, isOver: false };
    // Drop enclosing tasks that have finished. Otherwise, if each task starts the next one, the list would grow
    // forever.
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

  /** Resolves when all tasks have ended. This includes tasks that have lost their locks, which may never end. */
  finished(): Promise<void> {
    if (this.#unfinished === 0) return Promise.resolve();
    return new Promise((resolve) => this.#onFinished.push(resolve));
  }

  /** Makes `close()` stop waiting for this callback, because the callback has ended or lost all its locks. */
  leave(work: Work): void {
    work.isOver = true;
    if (this.#running.delete(work)) breakDeadlocks();
  }

  /**
   * Resolves when the promise `closed` resolves. If the caller is itself a callback that `close()` waits for, that
   * would deadlock, so this resolves as soon as all other callbacks have ended.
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

  /**
   * Returns one list per running callback: the pending `close()` calls that the callback has made on any of `clients`.
   */
  closesOf(clients: ReadonlySet<TaskTracker>): readonly (readonly PendingClose[])[] {
    return [...this.#running].map(({ closes }) => [...closes].filter(({ of }) => clients.has(of)));
  }
}

/**
 * Resolves deadlocked `close()` calls. A set of clients is deadlocked if each of their running callbacks is waiting for
 * `close()` of a client in the same set.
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

/** Whether the caller runs inside an application callback that `close()` would wait for. */
export function isInsideWork(): boolean {
  return (currentWork.getStore() ?? []).some(({ isOver }) => !isOver);
}

/**
 * Runs `task` detached from the enclosing application callbacks. If `task` calls `close()`, that call therefore waits
 * for those callbacks too.
 */
export function outsideOfWork<T>(task: () => T): T {
  return currentWork.run([], task);
}

/**
 * Records that the current application callback holds one more lock or leadership. Call the returned function once if
 * that hold is lost: `close()` does not wait for a callback that has lost all its holds.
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
