import type { LiveProcess } from './procfs.ts';

/**
 * Finds the descendants of some processes, whatever their environment. Remembers them, because a process loses its
 * ancestry when its parent exits.
 */
export class ProcessTree {
  /** The start time of each process of the last search, by PID. */
  #known = new Map<number, number>();

  /** Returns those of `all` that are roots, were found before, or descend from either. */
  search(all: readonly LiveProcess[], isRoot: (one: LiveProcess) => boolean): LiveProcess[] {
    const children = Map.groupBy(all, ({ parent }) => parent);
    const found = new Set(
      all.filter((one) => this.#known.get(one.id) === one.startTime || isRoot(one)),
    );
    // The loop also visits the processes that it adds.
    for (const { id } of found) for (const child of children.get(id) ?? []) found.add(child);
    this.#known = new Map([...found].map(({ id, startTime }) => [id, startTime]));
    return [...found];
  }
}
