import { ignoresSignal, programOf, type LiveProcess } from '../procfs.ts';
import { isWatchdog, type CommandProcesses } from './command-processes.ts';

/**
 * Tracks the processes that handle a SIGTERM which was forwarded to the command's process group. A shell dies of that
 * signal at once, while the tool that it runs may still roll back its work. Without `/proc`, no process is tracked.
 * gVisor does not show which processes ignore the signal, so there they count as handlers too.
 */
export class Cancellation {
  readonly #processes: CommandProcesses;
  /** The processes that get the signal and do not ignore it. Those that survive the signal are handling it. */
  readonly #receivers: readonly LiveProcess[];
  /** The process groups that do not get the signal, such as that of `timeout 1h TOOL`. */
  readonly #unsignalledGroups: ReadonlySet<number>;

  /** Call this just before sending the signal, because a handler may start processes, or ignore further signals. */
  constructor(processes: CommandProcesses) {
    const all = processes.list();
    this.#processes = processes;
    // Check for an ignored signal instead of a handler, because programs that use `sigwait` or `signalfd` have none.
    this.#receivers = all.filter(
      ({ id, group, isStopped }) =>
        group === processes.group && !isStopped && !ignoresSignal(id, 'SIGTERM'),
    );
    this.#unsignalledGroups = new Set(
      all.map(({ group }) => group).filter((group) => group !== processes.group),
    );
  }

  /** Returns the processes that still handle the signal. */
  handlers(): LiveProcess[] {
    return this.#receivers.filter((receiver) => this.#processes.isInGroup(receiver));
  }

  /** Returns the name and PID of each handler. Omits the arguments, because they may contain secrets. */
  handlerNames(): string[] {
    return this.handlers().map(({ id }) => `${programOf(id)} (PID ${id})`);
  }

  /**
   * Returns the processes that take no part in the cleanup. The descendants of a handler do take part, unless their
   * process group has missed the signal: such a group is still doing the cancelled work.
   */
  leftovers(): LiveProcess[] {
    const all = this.#processes.list();
    const spared = new Set<number>();
    const spare = (id: number, isNested: boolean): void => {
      spared.add(id);
      const children = all.filter(({ parent }) => parent === id);
      // A nested `leasehold exec`, which is the parent of a watchdog, forwards the signal to its own command.
      const isForwarded = isNested || children.some((child) => isWatchdog(child.id));
      for (const child of children) {
        if (isForwarded || !this.#unsignalledGroups.has(child.group)) spare(child.id, isForwarded);
      }
    };
    for (const { id } of this.handlers()) spare(id, false);
    return all.filter(({ id }) => !spared.has(id));
  }
}
