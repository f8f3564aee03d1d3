import { setTimeout as delay } from 'node:timers/promises';
import { ProcessTree } from './process-tree.ts';
import {
  environmentOf,
  liveProcess,
  liveProcesses,
  programOf,
  type LiveProcess,
} from './procfs.ts';
import {
  isIdleWatchdog,
  isWatchdog,
  killCommandOf,
  sendSignal,
} from './watchdog/command-processes.ts';

const POLL_MS = 10;
/** How long a process may take to die of SIGKILL, and a nested `leasehold exec` to release its lock. */
const EXIT_TIMEOUT_MS = 5_000;

/**
 * The processes that the dead application of `leasehold run` has left behind. They share the process group of the
 * caller, so they are recognized by an inherited variable, and signalled one by one. Without `/proc`, none is found.
 */
export class Orphans {
  readonly #marks: readonly string[];
  readonly #startTime = liveProcess(process.pid)?.startTime ?? 0;
  readonly #tree = new ProcessTree();
  /** The PIDs of nested `leasehold exec` and `elect`. They do no work, and must live to release their own locks. */
  readonly #holders = new Set<number>();

  /** @param variables - what only the application and its descendants have in their environment */
  constructor(variables: Readonly<Record<string, string>>) {
    this.#marks = Object.entries(variables).map((pair) => pair.join('='));
  }

  /**
   * Sends SIGTERM, and SIGKILL after the grace period. Resolves when none of the processes works any more.
   *
   * @returns whether there were any
   * @throws Error if a process survives SIGKILL, as one of another user does
   */
  async end(graceMs: number): Promise<boolean> {
    const all = this.#list();
    if (all.length === 0) return false;
    // A nested holder forwards SIGTERM itself. Many programs exit without cleanup on a second one.
    const guarded = new ProcessTree().search(all, ({ parent }) => this.#holders.has(parent));
    for (const one of all) if (!guarded.includes(one)) sendSignal(one.id, 'SIGTERM');
    for (const { id } of all) sendSignal(id, 'SIGCONT');

    const killAt = performance.now() + graceMs;
    for (let left = this.#workers(); left[0]; left = this.#workers()) {
      if (performance.now() >= killAt + EXIT_TIMEOUT_MS) {
        const { id } = left[0];
        throw new Error(`its child process ${programOf(id)} (PID ${id}) survives SIGKILL`);
      }
      for (const { id } of performance.now() >= killAt ? left : []) {
        if (isWatchdog(id)) killCommandOf(id);
        else sendSignal(id, 'SIGKILL');
      }
      await delay(POLL_MS);
    }
    return true;
  }

  /** Waits for the nested holders, because the end of a container would kill them before their release. */
  async untilHoldersExit(): Promise<void> {
    const until = performance.now() + EXIT_TIMEOUT_MS;
    const isHolding = (): boolean => [...this.#holders].some((id) => liveProcess(id));
    while (isHolding() && performance.now() < until) await delay(POLL_MS);
  }

  #workers(): LiveProcess[] {
    const search = (): LiveProcess[] => this.#list().filter(({ id }) => !this.#holders.has(id));
    const found = search();
    // If a process forks and exits during a scan of `/proc`, that scan can miss both the parent and the child.
    return found.length > 0 ? found : search();
  }

  #list(): LiveProcess[] {
    const candidates = liveProcesses().filter(({ startTime }) => startTime >= this.#startTime);
    const found = this.#tree.search(candidates, ({ id }) =>
      environmentOf(id).some((variable) => this.#marks.includes(variable)),
    );
    const ids = new Set(found.map(({ id }) => id));
    for (const { id, parent } of found)
      if (ids.has(parent) && isWatchdog(id)) this.#holders.add(parent);
    return found.filter((one) => !isIdleWatchdog(one));
  }
}
