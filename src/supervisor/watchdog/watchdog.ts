import { spawn, type ChildProcess } from 'node:child_process';
import type { Readable, Writable } from 'node:stream';
import { systemClock } from '../../kube/system-clock.ts';
import { Cancellation } from './cancellation.ts';
import { CommandProcesses, isNested } from './command-processes.ts';
import { endLeftovers } from './leftovers.ts';
import {
  machineNow,
  type CommandLine,
  type Deadline,
  type FromWatchdog,
  type ToWatchdog,
} from './watchdog-messages.ts';
import { exitCodeOfSignal } from '../../cli-runtime/exit-codes.ts';
import { FORWARDED_SIGNALS } from '../../cli-runtime/signal-receiver.ts';
import { printMessage } from '../../cli-runtime/stderr.ts';
import { SHELL, TERMINAL_SCRIPT, untilForeground } from '../terminal.ts';

/**
 * The watchdog process: the child of `leasehold exec` and the parent of the command. The watchdog terminates the
 * command when the lock expires or `leasehold exec` dies. This works even if `leasehold exec` was killed, suspended or
 * stalled.
 *
 *     idle --start--> running --the command ends--> leftovers --its group is gone--> ended
 *                     running, leftovers --deadline | end | exec is gone--> ending --> ended
 *
 * This file imports as little as possible to save memory, because every command has its own watchdog process.
 */

/**
 * How often the deadline is checked. After the machine resumes from suspend, the watchdog notices a missed deadline
 * within this time.
 */
const TICK_MS = 250;
/** After a forwarded SIGTERM, each of these signals ends the wait for the cleanup. */
const INTERRUPTS: readonly NodeJS.Signals[] = ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGQUIT'];

const clock = systemClock();
let command: Command | undefined;
let deadline: Deadline = { validUntil: 0, killAt: 0 };
/** Whether `leasehold exec` has requested the command's termination. */
let isEndRequested = false;

function receive(message: ToWatchdog): void {
  switch (message.type) {
    case 'start':
      deadline = toOwnClock(message.deadline);
      start(message.line);
      break;
    case 'extend':
      if (mayExtendDeadline()) deadline = toOwnClock(message.deadline);
      break;
    case 'end':
      isEndRequested ||= command?.ending === false;
      terminate(toOwnClock({ validUntil: 0, killAt: message.killAt }).killAt);
      break;
    case 'signal':
      command?.signal(message.signal);
      break;
    case 'resume':
      command?.resume(message.foreground);
      break;
  }
}

function start(line: CommandLine): void {
  if (clock.now() >= deadline.validUntil) {
    send({ type: 'terminated' });
    return;
  }
  try {
    command = new Command(line);
  } catch (error) {
    reportFailure(error as NodeJS.ErrnoException);
  }
  watch();
}

function reportFailure({ code = '', message }: NodeJS.ErrnoException): void {
  send({ type: 'failed', code, message });
}

/**
 * Whether the deadline for SIGKILL has passed. The same deadline applies to the command and to its remaining child
 * processes.
 */
function isLate(): boolean {
  return clock.now() >= deadline.killAt;
}

function watch(): void {
  if (!command || command.ending) return;
  const left = deadline.validUntil - clock.now();
  if (left <= 0) terminateWithoutRequest();
  else setTimeout(watch, Math.min(left, TICK_MS));
}

/**
 * Whether a lock renewal may still postpone the SIGKILL. After `leasehold exec` has asked the command to exit, this is
 * true only while the command's main process runs. Remaining child processes get no extra time.
 */
function mayExtendDeadline(): boolean {
  return !command?.ending || (isEndRequested && command.isMainProcessAlive);
}

function terminate(killAt: number): void {
  deadline = { validUntil: 0, killAt: Math.min(killAt, deadline.killAt) };
  command?.terminate();
}

/** Terminates the command without a request from `leasehold exec`, which may be dead or stopped. */
function terminateWithoutRequest(killAt = deadline.killAt): void {
  command?.abandonTerminal();
  terminate(killAt);
}

/**
 * Converts a deadline to this process's clock, which keeps counting while the machine is suspended. Reads the process's
 * clock first and the machine's clock second. With this order, a pause between the two reads makes the deadline
 * earlier, which is safe.
 */
function toOwnClock({ validUntil, killAt }: Deadline): Deadline {
  const own = clock.now();
  const machine = machineNow();
  return { validUntil: own + validUntil - machine, killAt: own + killAt - machine };
}

function send(message: FromWatchdog): void {
  const last = ['failed', 'ended', 'terminated'].includes(message.type);
  if (!process.connected) {
    // Exit by SIGKILL, because `process.exit()` would block until the last IPC message is read. The exit must not
    // block, because an outer `leasehold exec` may be waiting for this process.
    if (last) process.kill(process.pid, 'SIGKILL');
    return;
  }
  process.send?.(message, () => {
    if (last) process.exit();
  });
}

/** The command that the watchdog runs, with its child processes. */
class Command {
  readonly #line: CommandLine;
  readonly #child: ChildProcess;
  /** Stdin of the shell that runs the command in the terminal. */
  readonly #shellInput: Writable | undefined;
  readonly #reaped: Promise<unknown>;
  #processes: CommandProcesses | undefined;
  /** Signals to forward as soon as the command runs. */
  #pendingSignals: NodeJS.Signals[] = [];
  #cancellation: Cancellation | undefined;
  #hasSecondSignal = false;
  #ending = false;

  /**
   * @throws Error if `spawn()` fails synchronously, as when the file is not an executable or there are too many
   *   arguments
   */
  constructor(line: CommandLine) {
    this.#line = line;
    if (line.input === 'terminal') {
      this.#child = startInTerminal(line);
      this.#shellInput = this.#child.stdio[4] as Writable;
      this.#shellInput.on('error', () => undefined);
      this.#listen(this.#child.stdio[3] as Readable, this.#shellInput);
    } else {
      this.#child = startInOwnSession(line);
      if (this.#child.pid !== undefined) this.#started(this.#child.pid);
    }
    this.#child.on('error', (error: NodeJS.ErrnoException) => {
      if (this.#child.pid !== undefined) return;
      reportFailure(error);
    });
    this.#reaped = new Promise((resolve) => this.#child.once('exit', resolve));
    this.#child.on('exit', (code, signal) => void this.#exited(code, signal));
  }

  get ending(): boolean {
    return this.#ending;
  }

  /** Whether the command's main process is still running. Child processes do not count. */
  get isMainProcessAlive(): boolean {
    return this.#processes?.isMainProcessAlive ?? false;
  }

  signal(signal: NodeJS.Signals): void {
    const processes = this.#processes;
    const isJobControl = signal === 'SIGSTOP' || signal === 'SIGCONT';
    if (!processes) this.#pendingSignals.push(signal);
    else if (this.#line.forwardTo === 'command' && !isJobControl)
      processes.signalMainProcess(signal);
    else {
      if (this.#cancellation) this.#hasSecondSignal ||= INTERRUPTS.includes(signal);
      else if (signal === 'SIGTERM') this.#cancellation = new Cancellation(processes);
      processes.signal(signal);
    }
  }

  /** Resumes a suspended command that runs in the terminal. */
  resume(foreground: boolean): void {
    this.#shellInput?.write(foreground ? 'fg\n' : 'bg\n');
  }

  /**
   * Kills the helper shell that runs the command in the terminal. On a normal exit, the helper would give the terminal
   * to our process group. That would take the terminal away from the user's shell, which may be using it again.
   */
  abandonTerminal(): void {
    if (this.#shellInput) this.#child.kill('SIGKILL');
  }

  /** Terminates the command, and notifies `leasehold exec` when all its processes have exited. */
  terminate(): void {
    if (this.#ending) return;
    this.#ending = true;
    this.#shellInput?.end();
    void this.#endAll();
  }

  async #endAll(): Promise<void> {
    await this.#processes?.end(isLate);
    // Wait until the direct child process is reaped, or it would remain as a zombie.
    await this.#reaped;
    send({ type: 'terminated' });
  }

  async #exited(code: number | null, signal: NodeJS.Signals | null): Promise<void> {
    if (this.#ending) return;
    const processes = this.#processes;
    // In a terminal, the helper shell reports the command's signal as an exit code.
    const diedOfSigterm = this.#shellInput
      ? code === exitCodeOfSignal('SIGTERM')
      : signal === 'SIGTERM';
    const leftovers =
      processes !== undefined &&
      (await endLeftovers({
        processes,
        cleanupTimeoutMs: this.#line.cleanupTimeoutMs,
        cancellation: () =>
          diedOfSigterm && !this.#hasSecondSignal ? this.#cancellation : undefined,
        isEnding: () => this.#ending,
        isLate,
        report: send,
      }));
    if (this.#isEnding()) return;
    send({ type: 'ended', code, signal, leftovers });
  }

  /**
   * Returns `#ending`. After an `await`, TypeScript would assume that the field is unchanged; a method call avoids
   * that.
   */
  #isEnding(): boolean {
    return this.#ending;
  }

  #started(group: number): void {
    this.#processes = new CommandProcesses(group, this.#line.mark);
    send({ type: 'started', group });
  }

  #listen(shellOutput: Readable, shellInput: Writable): void {
    let text = '';
    shellOutput.setEncoding('utf8').on('data', (chunk: string) => {
      text += chunk;
      const lines = text.split('\n');
      text = lines.pop() ?? '';
      for (const line of lines) {
        if (line === 'stopped') send({ type: 'stopped' });
        else if (!this.#ending) {
          this.#started(Number(line));
          void untilForeground(Number(line)).then(() => {
            if (this.#ending) return;
            shellInput.write('go\n');
            for (const signal of this.#pendingSignals.splice(0)) this.signal(signal);
          });
        }
      }
    });
  }
}

/** Starts the command in a new Unix session, which also gives it its own process group. */
function startInOwnSession(line: CommandLine): ChildProcess {
  return spawn(line.command, line.arguments, {
    env: line.environment,
    stdio: [line.input === 'none' ? 'ignore' : 'inherit', 'inherit', 'inherit'],
    detached: true,
  });
}

function startInTerminal(line: CommandLine): ChildProcess {
  return spawn(SHELL, ['-c', TERMINAL_SCRIPT, 'sh', line.command, ...line.arguments], {
    env: line.environment,
    stdio: ['inherit', 'inherit', 0, 'pipe', 'pipe', 2],
  });
}

process.on('message', receive);
process.on('disconnect', () => {
  if (!command) process.exit();
  if (!command.ending)
    printMessage(
      'the leasehold process has died and cannot renew the lock: terminating the command',
    );
  // In a nested `leasehold exec`, the command gets no grace period. The outer `leasehold exec` may have lost its lock
  // and killed our parent, so the command must stop immediately.
  terminateWithoutRequest(isNested() ? clock.now() : undefined);
});
// Ignore these signals, because `leasehold exec` forwards them to the command. The watchdog also receives signals that
// are sent to a whole process group or container, and must survive them.
for (const signal of [...FORWARDED_SIGNALS, 'SIGTSTP'] as const)
  process.on(signal, () => undefined);
process.title = 'leasehold-watchdog';
