import { spawn, type ChildProcess } from 'node:child_process';
import type { Socket } from 'node:net';
import { constants } from 'node:os';
import type { Writable } from 'node:stream';
import { HELPER_NAME } from '../helper-shell.ts';
import { stdioWith } from '../stdio.ts';
import {
  SHELL,
  SHELL_FDS,
  isForeground,
  maySuspend,
  suspendOwnGroup,
  untilForeground,
} from '../terminal.ts';
import type { CommandLine } from './watchdog-messages.ts';

const [REPORTS_FD = 0, CONTROL_FD = 0, ERRORS_FD = 0] = SHELL_FDS;
const [REPORTS, CONTROL, ERRORS] = [String(REPORTS_FD), String(CONTROL_FD), String(ERRORS_FD)];

/**
 * Waits in the command's process group, and reports Ctrl-C or Ctrl-\ even if the command handles it. Exits when the
 * watchdog shuts down its side of the socket.
 *
 * The sentinel must not be a child of the command, which may wait for all its children. So it kills its parent, a
 * subshell. With `&`, dash and BusyBox would not let it trap these signals.
 */
const SENTINEL_SCRIPT = `
trap "" USR1 USR2 TSTP TTIN TTOU
trap "echo keyboard SIGINT; exit" INT
trap "echo keyboard SIGQUIT; exit" QUIT
kill -s KILL "$PPID"
read -r _`;

/**
 * Runs a command in its own process group, in the foreground of the terminal. Node cannot do that. A POSIX shell with
 * job control can, if the shell runs in the terminal's Unix session. `$1` is the sentinel's script, `$2` is the
 * mark, and the rest is the command.
 *
 * - `REPORTS` leads to the watchdog, which so learns of the command's exit even if leasehold is stopped. It gets
 *   `ready PID`, `stopped SIGNAL`, `keyboard SIGNAL` and `exited STATUS`. It arrives as stdin, which makes it blocking.
 * - `CONTROL` comes from leasehold: `go` starts the command, and `fg` or `bg` resumes it.
 * - `ERRORS` is the command's stderr, because bash needs the terminal as its own.
 *
 * On a normal exit, the helper gives the terminal to the process group of leasehold. If the user's shell has the
 * terminal by then, its next read fails, and it exits. So unless the job was in the foreground, the helper ends by
 * SIGKILL.
 *
 * For bash:
 *
 * - The job starts in the background, because in a script only `fg` gives it the terminal.
 * - The helper ignores signals, because it stays in the process group of leasehold.
 * - `follow` is recursive, because a suspended job ends a loop.
 * - `status` is preset, because a job that dies of SIGINT ends the script.
 * - `wait` gets no stderr, through which it would take the terminal.
 *
 * dash and BusyBox send themselves SIGINT if the job dies of it. That tells its death from an exit with 130.
 * Without the `:` after the sentinel's subshell, they would redirect only that subshell's stderr, and print "Killed".
 *
 * If the terminal has closed, their `fg` fails with 2 after the job's exit, and `wait` has the job's status.
 *
 * A status from 145 to 150 means a suspended job, if the job is still listed. dash lists a finished job one more time.
 */
const HELPER_SCRIPT = `
exec ${REPORTS}<&0 <&2
set -m
${SHELL} -c '
  { (${SHELL} -c "$1" <&${REPORTS} >&${REPORTS}; exit); :; } 2>/dev/null
  echo "ready $$" >&${REPORTS}
  exec ${REPORTS}>&-
  read -r _ <&${CONTROL} || exit 1
  export "$2=1"
  shift 2
  exec "$@" 2>&${ERRORS} ${CONTROL}<&- ${ERRORS}>&-' leasehold "$@" &
trap '' HUP INT QUIT TERM USR1 USR2 PIPE TSTP
trap 'report exited "$status"' EXIT
report() { echo "$*" 2>/dev/null >&${REPORTS}; }
is_listed() { jobs %% >/dev/null 2>&1; }
follow() {
  status=SIGINT interrupted=
  if [ "$1" = fg ]; then
    trap interrupted=yes INT
    fg >/dev/null
  else
    bg >/dev/null
    wait %% 2>/dev/null
  fi
  status=$?
  trap '' INT
  if [ "$status" = 2 ] && [ ! -t 0 ]; then
    wait "$!" 2>/dev/null
    status=$?
    [ "$status" != 127 ] || status=2
  fi
  if [ "$status$interrupted" = 130yes ]; then
    status=SIGINT
    exit
  elif [ "$status" -ge 145 ] && [ "$status" -le 150 ] && is_listed && is_listed; then
    report stopped "$((status - 128))"
    read -r where <&${CONTROL} && follow "$where"
  elif [ "$1" = fg ]; then
    exit
  else
    report exited "$status"
  fi
  kill -s KILL "$$"
}
follow fg
`;

/** The kernel stops a background process by these signals when it uses the terminal. */
const TERMINAL_ACCESS_SIGNALS = [constants.signals.SIGTTIN, constants.signals.SIGTTOU];

/**
 * The job control of a command that uses the terminal. The watchdog cannot do it, because it is outside the terminal's
 * Unix session. To the user's shell, leasehold stands for the command: it is stopped and resumed with the command.
 */
export class TerminalJob {
  /** Resolves when the helper shell has exited. Rejects if it could not be started. */
  readonly exited: Promise<void>;
  readonly #helper: ChildProcess;
  #isStopped = false;
  #isStopRequested = false;

  /**
   * @param reports - our end of the watchdog's socket for reports, which the helper shell takes over
   * @throws Error if `spawn()` fails synchronously, as when there are too many arguments
   */
  constructor(line: CommandLine, reports: Socket) {
    const words = [line.command, ...line.arguments];
    this.#helper = spawn(
      SHELL,
      ['-c', HELPER_SCRIPT, HELPER_NAME, SENTINEL_SCRIPT, line.mark, ...words],
      {
        // With the mark, the helper would count as a process of the command.
        env: { ...line.environment, [line.mark]: undefined },
        stdio: stdioWith(line.descriptors, {
          0: reports,
          2: 0,
          [CONTROL_FD]: 'pipe',
          [ERRORS_FD]: 2,
        }),
      },
    );
    // The watchdog detects the exit of the helper and the sentinel by the end of that socket.
    reports.destroy();
    this.exited = new Promise((resolve, reject) => {
      this.#helper.once('exit', () => resolve()).on('error', reject);
    });
    this.#input?.on('error', () => undefined);
  }

  /** The PID of the helper shell, while it runs. */
  get helper(): number | undefined {
    const { exitCode, signalCode, pid } = this.#helper;
    return exitCode === null && signalCode === null ? pid : undefined;
  }

  /** Starts the command. Call this only after the watchdog has confirmed the process group. */
  async start(group: number): Promise<void> {
    await untilForeground(group);
    this.#input?.write('go\n');
  }

  /** Makes the next stop of the command stop only leasehold, which has received SIGTSTP itself. */
  requestStop(): void {
    this.#isStopRequested = true;
  }

  onStopped(signal: number): void {
    this.#isStopped = true;
    if (this.#isStopRequested) {
      this.#isStopRequested = false;
      process.kill(process.pid, 'SIGSTOP');
      return;
    }
    // The user's shell takes the terminal back only when its job is stopped. An outer leasehold needs the reason.
    if (!TERMINAL_ACCESS_SIGNALS.includes(signal)) {
      if (maySuspend()) suspendOwnGroup('SIGTSTP');
      this.resume();
      return;
    }
    // After `bg`, the `fg` of bash sends no SIGCONT. The command gets the terminal back when it first needs it.
    if (this.#hasTerminal) this.resume();
    else suspendOwnGroup(signal);
  }

  resume(): void {
    if (!this.#isStopped) return;
    this.#isStopped = false;
    this.#input?.write(this.#hasTerminal ? 'fg\n' : 'bg\n');
  }

  /** Call this after the command has ended. Resolves when the helper shell no longer uses the terminal. */
  async close(): Promise<void> {
    this.#input?.end();
    // Somebody may have stopped the helper.
    if (this.helper !== undefined) this.#helper.kill('SIGCONT');
    await this.exited.catch(() => undefined);
  }

  /** dash takes the terminal from a stopped job for a process group of its own. It stays there if nothing has suspended leasehold. */
  get #hasTerminal(): boolean {
    const { helper } = this;
    return isForeground() === true || (helper !== undefined && isForeground(helper) === true);
  }

  /** Undefined if the helper could not be started. */
  get #input(): Writable | undefined {
    return this.#helper.pid === undefined
      ? undefined
      : (this.#helper.stdio[CONTROL_FD] as Writable);
  }
}
