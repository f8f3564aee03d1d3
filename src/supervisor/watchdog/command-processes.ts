import { setTimeout as delay } from 'node:timers/promises';
import { environmentOf, hasProcfs, liveProcess, processIds, type LiveProcess } from '../procfs.ts';
import type { CommandOrigin } from './watchdog-messages.ts';

const POLL_MS = 10;
/**
 * Without `/proc`, a zombie looks like a live process, and in a container nobody may ever reap it. So a process group
 * counts as gone this long after its SIGKILL.
 */
const KILLED_GROUP_MS = 1_000;
/**
 * Prefix of the environment variable that marks the processes of a command. The suffix is the PID of `leasehold exec`.
 */
const MARK_PREFIX = 'LEASEHOLD_UNDER_';
/**
 * The environment variable that identifies a watchdog process. Its value is the Unix session ID of the `leasehold exec`
 * that started the watchdog. The command does not inherit it.
 */
const EXEC_SESSION_VARIABLE = 'LEASEHOLD_WATCHES_IN';

/**
 * Finds and signals the processes of a command. This covers the command's process group, and the groups of any shell
 * jobs that the command has started.
 *
 * A process that has left the Unix session, as with `setsid`, is excluded. The watchdog of a nested `leasehold exec` is
 * included, because that watchdog lives as long as the nested command.
 */
export class CommandProcesses {
  readonly #group: number;
  readonly #origin: CommandOrigin;

  /** @param group - the command's process group, which equals the PID of its first process */
  constructor(group: number, origin: CommandOrigin) {
    this.#group = group;
    this.#origin = origin;
  }

  get group(): number {
    return this.#group;
  }

  get hasGroup(): boolean {
    return stateOf(-this.#group) !== 'gone';
  }

  /** Whether the command, or one of its shell jobs, is known to be in the foreground of a terminal. */
  get hasTerminal(): boolean {
    const foreground = liveProcess(this.#group)?.foregroundGroup;
    return foreground !== undefined && this.list([foreground]).length > 0;
  }

  /** Whether the process is still running in the command's process group, where our signals reach it. */
  isInGroup({ id, startTime }: LiveProcess): boolean {
    const now = liveProcess(id);
    return now?.group === this.#group && now.startTime === startTime && stateOf(id) === 'there';
  }

  signalMainProcess(signal: NodeJS.Signals): void {
    sendSignal(this.#group, signal);
  }

  /** Sends a signal to the command's process group, if the group still exists. */
  signal(signal: NodeJS.Signals): void {
    signalGroup(this.#group, signal);
  }

  /** Whether the command's main process is still running. Child processes do not count. */
  get isMainProcessAlive(): boolean {
    return stateOf(this.#group) !== 'gone';
  }

  get running(): boolean {
    // Scan `/proc` twice. If a process forks and exits during the first scan, that scan can miss both the parent and
    // the child.
    return this.#groups().length > 0 || this.#groups().length > 0;
  }

  /**
   * Waits until all processes have exited, and resolves with `true`. Gives up and resolves with `false` when `isLate`
   * returns `true`.
   */
  async untilGone(isLate: () => boolean): Promise<boolean> {
    while (this.running) {
      if (isLate()) return false;
      await delay(POLL_MS);
    }
    return true;
  }

  /**
   * Sends SIGTERM, and SIGKILL when `isLate` returns `true`. Resolves when all processes have exited.
   *
   * If the deadline has already passed, as after a freeze, sends only SIGKILL. Another process may hold the lock by
   * then, so the command must not be resumed or run its SIGTERM handler.
   */
  async end(isLate: () => boolean): Promise<void> {
    const hasExited = !isLate() && (await this.#terminate(isLate));
    if (!hasExited) await this.kill();
  }

  /** Sends SIGTERM, and resolves with whether all processes have exited before the deadline. */
  async #terminate(isLate: () => boolean): Promise<boolean> {
    const groups = this.#groups();
    if (isLate()) return false;
    for (const group of groups) signalGroup(group, 'SIGTERM');
    // Send SIGCONT too, because a suspended process cannot handle SIGTERM.
    for (const group of groups) signalGroup(group, 'SIGCONT');
    while (!isLate()) {
      if (!this.running) return true;
      await delay(POLL_MS);
    }
    return false;
  }

  /** Sends SIGKILL, and resolves when all processes have exited. */
  async kill(): Promise<void> {
    // Kill the known group before searching for others, because scanning `/proc` is slow on an overloaded machine.
    this.signal('SIGKILL');
    const goneAt = performance.now() + KILLED_GROUP_MS;
    const hasOnlyZombies = (): boolean =>
      !hasProcfs() && performance.now() >= goneAt && stateOf(-this.#group) === 'there';
    while (this.running && !hasOnlyZombies()) {
      for (const group of this.#groups()) {
        // Do not kill the watchdog of a nested `leasehold exec`. That watchdog still has to kill the nested command,
        // and then exits by itself. Send SIGCONT instead, in case the watchdog is suspended.
        signalGroup(group, isWatchdog(group) ? 'SIGCONT' : 'SIGKILL');
      }
      await delay(POLL_MS);
    }
  }

  /** Returns the command's process groups that have a live process. */
  #groups(): number[] {
    const state = stateOf(-this.#group);
    if (!hasProcfs()) return state === 'gone' ? [] : [this.#group];
    const found = this.list().map(({ group }) => group);
    // The command's process group is still running, but now belongs to another user. `/proc` may hide such a group, so
    // add the group explicitly.
    if (state === 'foreign') found.push(this.#group);
    return [...new Set(found)];
  }

  /** Returns the command's live processes. Returns an empty array without `/proc`. */
  list(ids: readonly number[] = processIds()): LiveProcess[] {
    const { mark, exec } = this.#origin;
    const belongsToCommand = ({ id, group, session }: LiveProcess): boolean => {
      if (group === this.#group || session === this.#group) return true;
      // In a terminal, the Unix session also contains the other jobs of the user's shell. So include only processes
      // that have the environment variable `mark`.
      if (session === exec?.session) return group !== exec.group && isMarked(id, mark);
      if (session !== id || !isMarked(id, mark)) return false;
      // The process with this `id` may be the watchdog of a nested `leasehold exec`. Count such a watchdog as part of
      // the command only if the nested `leasehold exec` runs in the command's Unix session.
      const watched = execSessionOf(id);
      return watched !== undefined && (watched === this.#group || watched === exec?.session);
    };
    return ids.flatMap((id) => {
      const process = liveProcess(id);
      return process && belongsToCommand(process) ? process : [];
    });
  }
}

/** Returns the origin of a command that this process is about to start. The value of the mark is 1. */
export function ownOrigin(): CommandOrigin {
  return { mark: `${MARK_PREFIX}${String(process.pid)}`, exec: liveProcess(process.pid) };
}

/**
 * Whether the `leasehold exec` that started this watchdog is nested inside another `leasehold exec`. The watchdog then
 * inherits a `LEASEHOLD_UNDER_*` environment variable from the outer `leasehold exec`.
 */
export function isNested(): boolean {
  return Object.keys(process.env).some((name) => name.startsWith(MARK_PREFIX));
}

export function watchdogVariables(): Record<string, string> {
  return { [EXEC_SESSION_VARIABLE]: String(liveProcess(process.pid)?.session) };
}

/**
 * Returns the process groups whose leader has the environment variable `mark`. Returns an empty array without `/proc`.
 */
export function groupsMarked(mark: string): number[] {
  return processIds().filter((id) => liveProcess(id)?.group === id && isMarked(id, mark));
}

export function isWatchdog(id: number): boolean {
  return execSessionOf(id) !== undefined;
}

/** Signals each process, except nested watchdogs, which must live until they have ended their own command. */
export function signalProcesses(processes: readonly LiveProcess[], signal: NodeJS.Signals): void {
  for (const { id } of processes) if (!isWatchdog(id)) sendSignal(id, signal);
}

function signalGroup(group: number, signal: NodeJS.Signals): void {
  sendSignal(-group, signal);
}

/** @param target - a process id, or a negative process group id, as for `kill` */
export function sendSignal(target: number, signal: NodeJS.Signals): void {
  try {
    process.kill(target, signal);
  } catch {
    // The target is gone or belongs to another user.
  }
}

/** @param target - a process id, or a negative process group id, as for `kill` */
function stateOf(target: number): 'there' | 'foreign' | 'gone' {
  try {
    process.kill(target, 0);
    return 'there';
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM' ? 'foreign' : 'gone';
  }
}

function isMarked(id: number, mark: string): boolean {
  return environmentOf(id).includes(`${mark}=1`);
}

/**
 * Returns the Unix session ID of the `leasehold exec` that started this watchdog process. Returns undefined if the
 * process is not a watchdog.
 */
function execSessionOf(id: number): number | undefined {
  const start = `${EXEC_SESSION_VARIABLE}=`;
  const variable = environmentOf(id).find((one) => one.startsWith(start));
  return variable === undefined ? undefined : Number(variable.slice(start.length));
}
