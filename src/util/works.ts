import { AsyncLocalStorage } from 'node:async_hooks';

/** Code that runs under something that a client holds. */
interface Work {
  /** For people, such as `lock invoices`. */
  readonly what: string;
  readonly of: Works;
  /** The calls of `close` that it waits for. */
  readonly closes: Set<Close>;
  /** How much of what it runs under is not lost. */
  holds: number;
  /** Nobody waits for it any more. */
  isOver: boolean;
}

interface Close {
  readonly of: Works;
  readonly end: () => void;
}

/** The work that the current code is part of, the innermost last. */
const around = new AsyncLocalStorage<readonly Work[]>();
/** Those of all clients, as work of one may close another. */
const closing = new Set<Close>();

/**
 * The work that a client waits for when it is closed. Work may close its own client, and would then wait for its own end;
 * or the work of two clients closes the other one. Such calls of `close` resolve earlier, see {@link endCircles}.
 */
export class Works {
  readonly #running = new Set<Work>();
  /** Counts work that has lost its locks, too. */
  #unfinished = 0;
  readonly #onFinished: (() => void)[] = [];

  get names(): readonly string[] {
    return [...new Set([...this.#running].map(({ what }) => what))];
  }

  /** Runs work that closing the client has to wait for. */
  async run<T>(what: string, task: () => Promise<T>): Promise<T> {
    const work: Work = { what, of: this, closes: new Set(), holds: 0, isOver: false };
    // Work that is over may have begun this one, which may begin the next: that chain would never be freed.
    const outer = (around.getStore() ?? []).filter(({ isOver }) => !isOver);
    this.#running.add(work);
    this.#unfinished += 1;
    try {
      return await around.run([...outer, work], task);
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

  /** Nobody has to wait for this work any more. */
  leave(work: Work): void {
    work.isOver = true;
    if (this.#running.delete(work)) endCircles();
  }

  /** Resolves like `over`. Inside of work that `close` would wait for, it resolves when all other work has ended. */
  untilOver(over: Promise<void>): Promise<void> {
    const works = around.getStore() ?? [];
    if (works.length === 0) return over;
    return new Promise((resolve) => {
      const end = (): void => {
        closing.delete(close);
        for (const { closes } of works) closes.delete(close);
        resolve();
      };
      const close: Close = { of: this, end };
      closing.add(close);
      for (const { closes } of works) closes.add(close);
      void over.then(end);
      endCircles();
    });
  }

  /** For each running work, the calls that close one of `clients`. */
  closesOf(clients: ReadonlySet<Works>): readonly (readonly Close[])[] {
    return [...this.#running].map(({ closes }) => [...closes].filter(({ of }) => clients.has(of)));
  }
}

/** Finds clients whose work all waits until one of them is closed, which would take for ever, and ends these calls. */
function endCircles(): void {
  const stuck = new Set([...closing].map(({ of }) => of));
  const isStuck = (client: Works): boolean => {
    const closes = client.closesOf(stuck);
    return closes.length > 0 && closes.every(({ length }) => length > 0);
  };
  for (let free; (free = [...stuck].find((client) => !isStuck(client)));) stuck.delete(free);
  for (const { end } of [...stuck].flatMap((client) => client.closesOf(stuck).flat())) end();
}

/** Whether the current code is part of work that goes on. */
export function isInsideWork(): boolean {
  return (around.getStore() ?? []).some(({ isOver }) => !isOver);
}

/** Runs it as part of no work: if it closes a client, it waits until all is done. */
export function outsideOfWork<T>(task: () => T): T {
  return around.run([], task);
}

/** The current work runs under one thing more. Call the result once when that is lost: nobody waits for lost work. */
export function leavingWork(): () => void {
  const work = around.getStore()?.at(-1);
  if (!work) return () => undefined;
  work.holds += 1;
  return () => {
    work.holds -= 1;
    if (work.holds === 0) work.of.leave(work);
  };
}
