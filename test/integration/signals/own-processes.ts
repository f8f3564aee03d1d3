import {
  argumentsOf,
  environmentOf,
  liveProcess,
  processIds,
  type LiveProcess,
} from '../../../src/supervisor/procfs.ts';

/** Finds and signals the processes of one test, also orphans. They have its directory in a variable or an argument. */
export class OwnProcesses {
  readonly environment: Readonly<Record<string, string>>;
  readonly #directory: string;

  constructor(directory: string) {
    this.#directory = `${directory}/`;
    this.environment = { HOME: this.#directory };
  }

  list(): LiveProcess[] {
    const isOurs = (id: number): boolean =>
      [...environmentOf(id), ...argumentsOf(id)].some((text) => text.includes(this.#directory));
    return processIds().flatMap((id) => (isOurs(id) ? (liveProcess(id) ?? []) : []));
  }

  /** Skips targets that have exited, whose PID another process may have. A negative target is a process group. */
  signal(targets: readonly number[], signal: NodeJS.Signals): void {
    const live = new Set(this.list().flatMap(({ id, group }) => [id, -group]));
    for (const target of targets.filter((one) => live.has(one))) {
      try {
        process.kill(target, signal);
      } catch {
        // The target has just exited.
      }
    }
  }

  killAll(): void {
    for (let left = this.list(); left.length > 0; left = this.list()) {
      const ids = left.map(({ id }) => id);
      this.signal(ids, 'SIGKILL');
    }
  }
}
