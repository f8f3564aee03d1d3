import { spawn } from 'node:child_process';
import { Socket } from 'node:net';
import { exitCodeOfSignal } from '../../cli-runtime/exit-codes.ts';
import { argumentsOf } from '../procfs.ts';
import { Cancellation } from './cancellation.ts';
import { CommandProcesses, sendSignal } from './command-processes.ts';
import { endLeftovers } from './leftovers.ts';
import {
  HELPER_NAME,
  REPORTS_FD,
  type CommandLine,
  type FromWatchdog,
} from './watchdog-messages.ts';

/** After a forwarded SIGTERM, each of these signals ends the wait for the cleanup. */
const INTERRUPTS: readonly NodeJS.Signals[] = ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGQUIT'];

interface CommandDeps {
  readonly send: (message: FromWatchdog) => void;
  /** Whether the deadline for SIGKILL has passed. */
  readonly isLate: () => boolean;
}

/** The command that the watchdog guards, with its child processes. */
export class Command {
  readonly #line: CommandLine;
  readonly #deps: CommandDeps;
  /** Resolves when the command is reaped, if it is our child. */
  #reaped: Promise<unknown> | undefined;
  /** The PID of the helper shell that runs the command in the terminal, while that shell lives. */
  #helper: number | undefined;
  #processes: CommandProcesses | undefined;
  /** Signals to forward as soon as the command's process group exists. */
  readonly #pendingSignals: NodeJS.Signals[] = [];
  #cancellation: Cancellation | undefined;
  #hasSecondSignal = false;
  #ending = false;

  /** @param helper - the PID of the helper shell, if leasehold starts the command in the terminal */
  constructor(line: CommandLine, helper: number | undefined, deps: CommandDeps) {
    this.#line = line;
    this.#deps = deps;
    this.#helper = helper;
    if (helper === undefined) this.#startInOwnSession();
    else this.#followHelper();
  }

  get ending(): boolean {
    return this.#ending;
  }

  /** Whether the command's main process is still running. Child processes do not count. */
  get isMainProcessAlive(): boolean {
    return this.#processes?.isMainProcessAlive ?? false;
  }

  /** Whether the command is known to be in the foreground of a terminal. */
  get hasTerminal(): boolean {
    return this.#processes?.hasTerminal ?? false;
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

  /**
   * Kills the helper shell, and those of nested commands. At the end of the command, they would take the terminal away
   * from the user's shell, which may be using it again.
   */
  abandonTerminal(): void {
    if (this.#helper === undefined) return;
    sendSignal(this.#helper, 'SIGKILL');
    // A search must not delay an overdue SIGKILL.
    if (this.#deps.isLate()) return;
    for (const { id } of this.#processes?.list() ?? []) {
      if (argumentsOf(id)[3] === HELPER_NAME) sendSignal(id, 'SIGKILL');
    }
  }

  /** Terminates the command, and notifies `leasehold exec` when all its processes have exited. */
  terminate(): void {
    if (this.#ending) return;
    this.#ending = true;
    void this.#endAll();
  }

  /** A new Unix session also gives the command its own process group. */
  #startInOwnSession(): void {
    const { command, arguments: words, environment, mark, input } = this.#line;
    const fail = ({ code = '', message }: NodeJS.ErrnoException): void =>
      this.#deps.send({ type: 'failed', code, message });
    try {
      const child = spawn(command, words, {
        env: { ...environment, [mark]: '1' },
        stdio: [input === 'none' ? 'ignore' : 'inherit', 'inherit', 'inherit'],
        detached: true,
      });
      if (child.pid === undefined) child.on('error', fail);
      else this.#adopt(child.pid);
      this.#reaped = new Promise((resolve) => child.once('exit', resolve));
      child.on('exit', (code, signal) => void this.#exited(code, signal));
    } catch (error) {
      // `spawn` throws some errors synchronously, as when there are too many arguments.
      fail(error as NodeJS.ErrnoException);
    }
  }

  /** Reads the reports of the helper shell, which `terminal-job.ts` describes. */
  #followHelper(): void {
    let text = '';
    let status: number | null = null;
    const reports = new Socket({ fd: REPORTS_FD, writable: false }).setEncoding('utf8');
    reports.on('data', (chunk: string) => {
      const lines = (text + chunk).split('\n');
      text = lines.pop() ?? '';
      for (const [report, value] of lines.map((line) => line.split(' '))) {
        if (report === 'exited') status = Number(value);
        else if (this.#ending) continue;
        else if (report === 'ready') this.#adopt(Number(value));
        else this.#deps.send({ type: 'stopped', signal: Number(value) });
      }
    });
    reports.on('error', () => undefined);
    reports.on('close', () => {
      this.#helper = undefined;
      void this.#exited(status, status === null ? 'SIGKILL' : null);
    });
  }

  #adopt(group: number): void {
    const processes = new CommandProcesses(group, this.#line);
    // A helper shell without job control creates no process group. Our signals would then miss the command.
    if (this.#helper !== undefined && !processes.hasGroup) return;
    this.#processes = processes;
    for (const signal of this.#pendingSignals.splice(0)) this.signal(signal);
    this.#deps.send({ type: 'started', group });
  }

  async #endAll(): Promise<void> {
    await this.#processes?.end(this.#deps.isLate);
    // Wait until the direct child process is reaped, or it would remain as a zombie.
    await this.#reaped;
    this.#deps.send({ type: 'terminated' });
  }

  async #exited(code: number | null, signal: NodeJS.Signals | null): Promise<void> {
    const isEnding = (): boolean => this.#ending;
    if (isEnding()) return;
    const processes = this.#processes;
    // The helper shell reports the command's signal as an exit code.
    const diedOfSigterm =
      this.#line.input === 'terminal' ? code === exitCodeOfSignal('SIGTERM') : signal === 'SIGTERM';
    const leftovers =
      processes !== undefined &&
      (await endLeftovers({
        processes,
        cleanupTimeoutMs: this.#line.cleanupTimeoutMs,
        cancellation: () =>
          diedOfSigterm && !this.#hasSecondSignal ? this.#cancellation : undefined,
        isEnding,
        isLate: this.#deps.isLate,
        report: this.#deps.send,
      }));
    if (!isEnding()) this.#deps.send({ type: 'ended', code, signal, leftovers });
  }
}
