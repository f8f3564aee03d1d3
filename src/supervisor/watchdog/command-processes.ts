import { setTimeout as delay } from 'node:timers/promises';
import { ProcessTree } from '../process-tree.ts';
import {
  argumentsOf,
  environmentOf,
  liveProcess,
  liveProcesses,
  processIds,
  showsAllProcesses,
  type LiveProcess,
} from '../procfs.ts';
import type { CommandOrigin } from './watchdog-messages.ts';

/** Tells a nested watchdog to kill its command at once. A process without a handler ignores this signal. */
export const KILL_NOW = 'SIGURG';

/** The title of a watchdog whose command has ended. It does no work, so an outer leasehold neither awaits nor kills it. */
export const IDLE_TITLE = 'leasehold-watchdog-idle';

const POLL_MS = 10;
/**
 * Unless `/proc` shows all processes, a zombie looks like a live one, and in a container nobody may ever reap it. So a
 * process group then counts as gone this long after its SIGKILL.
 */
const KILLED_GROUP_MS = 1_000;
/** Prefix of the environment variable that marks the processes of a command. */
const MARK_PREFIX = 'LEASEHOLD_UNDER_';
/**
 * The environment variable that identifies a watchdog process. Its value is the Unix session ID of the `leasehold exec`
 * that started the watchdog. The command does not inherit it.
 */
const EXEC_SESSION_VARIABLE = 'LEASEHOLD_WATCHES_IN';
/** The same for the process group of that `leasehold exec`. */
const EXEC_GROUP_VARIABLE = 'LEASEHOLD_WATCHES_FOR';

/**
 * Finds and signals the processes of a command. This covers the command's process group, and the groups of any shell
 * jobs that the command has started.
 *
 * A detached process, which has left the Unix session as with `setsid`, counts only for {@link endWithDetached}. The
 * watchdog of a nested `leasehold exec` stands for the nested command, and counts until that has ended.
 */
export class CommandProcesses {
  readonly #group: number;
  readonly #origin: CommandOrigin;
  readonly #tree = new ProcessTree();
  /** The process groups of the last search. */
  #knownGroups: readonly number[];
  #includesDetached = false;
  #wasKilled = false;

  /** @param group - the command's process group, which equals the PID of its first process */
  constructor(group: number, origin: CommandOrigin) {
    this.#group = group;
    this.#origin = origin;
    this.#knownGroups = [group];
  }

  get group(): number {
    return this.#group;
  }

  /** Whether any process has needed SIGKILL. */
  get wasKilled(): boolean {
    return this.#wasKilled;
  }

  /** Whether no process can have survived {@link endWithDetached}, as the daemon of another user does. */
  get isProvenGone(): boolean {
    // Scan twice, as in `running`.
    return showsAllProcesses() && this.#search().length === 0 && this.#search().length === 0;
  }

  get hasGroup(): boolean {
    return stateOf(-this.#group) !== 'gone';
  }

  /** Whether the command, or one of its shell jobs, is known to be in the foreground of a terminal. */
  get hasTerminal(): boolean {
    const foreground = liveProcess(this.#group)?.foregroundGroup;
    if (foreground === undefined || foreground === this.#origin.exec?.group) return false;
    return foreground === this.#group || isMarked(foreground, this.#origin.mark);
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

  /** Like {@link end}, but also ends detached processes. Only a command that ends by itself may leave a daemon behind. */
  endWithDetached(isLate: () => boolean): Promise<void> {
    this.#includesDetached = true;
    return this.end(isLate);
  }

  /** Sends SIGTERM, and resolves with whether all processes have exited before the deadline. */
  async #terminate(isLate: () => boolean): Promise<boolean> {
    const groups = this.#groups();
    // A nested `leasehold exec` forwards SIGTERM itself. Many programs exit without cleanup on a second one.
    const receivers = groups.filter((group) => !this.#isGuardedByOther(group));
    if (isLate()) return false;
    for (const group of receivers) signalGroup(group, 'SIGTERM');
    // Send SIGCONT too, because a suspended process cannot handle SIGTERM.
    for (const group of groups) signalGroup(group, 'SIGCONT');
    while (!isLate()) {
      if (!this.running) return true;
      await delay(POLL_MS);
    }
    return false;
  }

  /** Whether the process group is in the Unix session of a command that a nested watchdog has started. */
  #isGuardedByOther(group: number): boolean {
    const session = liveProcess(group)?.session;
    if (session === undefined || session === this.#group || session === this.#origin.exec?.session)
      return false;
    const parent = liveProcess(session)?.parent;
    return parent !== undefined && isWatchdog(parent);
  }

  /** Sends SIGKILL, and resolves when all processes have exited. */
  async kill(): Promise<void> {
    this.#wasKilled = true;
    // Kill the known group before searching for others, because scanning `/proc` is slow on an overloaded machine.
    this.signal('SIGKILL');
    const goneAt = performance.now() + KILLED_GROUP_MS;
    while (this.running) {
      for (const group of this.#groups()) {
        if (isWatchdog(group)) killCommandOf(group);
        else signalGroup(group, 'SIGKILL');
      }
      if (!showsAllProcesses() && performance.now() >= goneAt && !this.#isProvenAlive()) return;
      await delay(POLL_MS);
    }
  }

  killOnly(processes: readonly LiveProcess[]): void {
    this.#wasKilled ||= processes.length > 0;
    signalProcesses(processes, 'SIGKILL');
  }

  /** Whether a process lives that cannot be a zombie, or a group of another user that has survived our SIGKILL. */
  #isProvenAlive(): boolean {
    // Scan twice, as in `running`.
    return stateOf(-this.#group) === 'foreign' || this.list().length > 0 || this.list().length > 0;
  }

  /** Returns the command's process groups that have a live process. */
  #groups(): readonly number[] {
    const found = this.list().map(({ group }) => group);
    // Signals reach the processes that `/proc` does not show. It may always hide those of another user.
    const unseen = showsAllProcesses()
      ? [this.#group].filter((group) => stateOf(-group) === 'foreign')
      : this.#knownGroups.filter((group) => stateOf(-group) !== 'gone');
    return (this.#knownGroups = [...new Set([...found, ...unseen])]);
  }

  /** Returns the command's live processes. Returns an empty array without `/proc`. */
  list(): LiveProcess[] {
    const session = this.#origin.exec?.session;
    return this.#search().filter(
      (one) =>
        this.#isInside(one) ||
        one.session === session ||
        this.#watchesInside(one) ||
        (one.session === one.id && numberIn(one.id, EXEC_SESSION_VARIABLE) === session) ||
        // We cannot end the daemon of another user, and must not wait for it forever.
        (this.#includesDetached && stateOf(one.id) === 'there'),
    );
  }

  /** Like {@link list}, but with all descendants. */
  #search(): LiveProcess[] {
    const { mark, exec } = this.#origin;
    if (!exec) return [];
    // In a terminal, the Unix session also contains the other jobs of the user's shell.
    const candidates = liveProcesses().filter(
      ({ group, startTime }) => group !== exec.group && startTime >= exec.startTime,
    );
    // Reading an environment is slow, so skip those that cannot count.
    const mayCount = ({ id, session }: LiveProcess): boolean =>
      this.#includesDetached || session === exec.session || session === id;
    const isRoot = (one: LiveProcess): boolean =>
      this.#isInside(one) || (mayCount(one) && isMarked(one.id, mark)) || this.#watchesInside(one);
    return this.#tree.search(candidates, isRoot).filter((one) => !isIdleWatchdog(one));
  }

  #isInside({ group, session }: LiveProcess): boolean {
    return group === this.#group || session === this.#group;
  }

  /** Whether the process is the watchdog of a `leasehold exec` in the command's own group or Unix session. */
  #watchesInside({ id, session }: LiveProcess): boolean {
    return (
      session === id &&
      [EXEC_SESSION_VARIABLE, EXEC_GROUP_VARIABLE].some(
        (name) => numberIn(id, name) === this.#group,
      )
    );
  }
}

/** Returns the origin of a command that this process is about to start. The value of the mark is 1. */
export function ownOrigin(): CommandOrigin {
  // The time keeps the mark apart from that of a daemon which an earlier command has left behind.
  const mark = `${MARK_PREFIX}${process.pid}_${process.hrtime.bigint()}`;
  return { mark, exec: liveProcess(process.pid) };
}

/**
 * Whether the `leasehold exec` that started this watchdog is nested inside another `leasehold exec`. The watchdog then
 * inherits a `LEASEHOLD_UNDER_*` environment variable from the outer `leasehold exec`.
 */
export function isNested(): boolean {
  return Object.keys(process.env).some((name) => name.startsWith(MARK_PREFIX));
}

export function watchdogVariables(): Record<string, string> {
  const self = liveProcess(process.pid);
  return {
    [EXEC_SESSION_VARIABLE]: String(self?.session),
    [EXEC_GROUP_VARIABLE]: String(self?.group),
  };
}

/**
 * Returns the process groups whose leader has the environment variable `mark`. Returns an empty array without `/proc`.
 */
export function groupsMarked(mark: string): number[] {
  return processIds().filter((id) => liveProcess(id)?.group === id && isMarked(id, mark));
}

export function isWatchdog(id: number): boolean {
  return numberIn(id, EXEC_SESSION_VARIABLE) !== undefined;
}

export function isIdleWatchdog({ id, session }: LiveProcess): boolean {
  return session === id && argumentsOf(id)[0] === IDLE_TITLE;
}

/** Makes a nested watchdog kill its command, even if it is suspended. The watchdog then becomes idle. */
export function killCommandOf(watchdog: number): void {
  sendSignal(watchdog, KILL_NOW);
  sendSignal(watchdog, 'SIGCONT');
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

/** Returns the value of one of a watchdog's variables. Returns undefined if the process is not a watchdog. */
function numberIn(id: number, name: string): number | undefined {
  const variable = environmentOf(id).find((one) => one.startsWith(`${name}=`));
  return variable === undefined ? undefined : Number(variable.slice(name.length + 1));
}
