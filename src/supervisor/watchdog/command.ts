import { spawn } from 'node:child_process';
import { Socket } from 'node:net';
import { basename } from 'node:path';
import type { KeyboardSignal } from '../../cli-runtime/exit.ts';
import { exitCodeOfSignal } from '../../cli-runtime/exit-codes.ts';
import { isHelperShell } from '../helper-shell.ts';
import { ignoresSignal, programOf } from '../procfs.ts';
import { psColumns } from '../ps.ts';
import { stdioWith } from '../stdio.ts';
import { Cancellation } from './cancellation.ts';
import { CommandProcesses, sendSignal } from './command-processes.ts';
import { endLeftovers } from './leftovers.ts';
import type { CommandLine, FromWatchdog, Helper } from './watchdog-messages.ts';

/** After a forwarded SIGTERM, each of these signals ends the wait for the cleanup. */
const INTERRUPTS: readonly NodeJS.Signals[] = ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGQUIT'];

/** A login shell has a leading dash. */
const SHELLS = /^-?(?:(?:a|ba|c|da|fi|k|mk|tc|z)?sh|busybox)$/;

/** The watchdog checks no deadline while it waits for `ps`. */
const PS_TIMEOUT_MS = 1_000;

const KILLED: FromWatchdog = {
  type: 'ended',
  code: null,
  signal: 'SIGKILL',
  leftovers: false,
  wasKilled: true,
  keyboardSignal: undefined,
};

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
  readonly #forwarded = new Set<NodeJS.Signals>();
  #hasSecondSignal = false;
  /** Whether SIGTERM has gone to the main process, and not yet to its group. */
  #owesSigterm = false;
  /** The exit code of the main process, as a shell reports it. */
  #exitCode: number | undefined;
  #reports: Socket | undefined;
  #keyboardSignal: KeyboardSignal | undefined;
  #ending = false;
  #endsAsCrash = false;

  /** @param helper - given if leasehold starts the command in the terminal */
  constructor(line: CommandLine, helper: Helper | undefined, deps: CommandDeps) {
    this.#line = line;
    this.#deps = deps;
    this.#helper = helper?.id;
    if (helper === undefined) this.#startInOwnSession();
    else this.#followHelper(helper);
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

  /** Whether a process may have survived the termination. A command that has ended by itself may leave a daemon. */
  get mayHaveSurvivors(): boolean {
    return this.#ending && this.#processes?.isProvenGone === false;
  }

  get #wasKilled(): boolean {
    return this.#processes?.wasKilled ?? false;
  }

  signal(signal: NodeJS.Signals): void {
    const processes = this.#processes;
    if (!processes) {
      this.#pendingSignals.push(signal);
      return;
    }
    const { forwardTo } = this.#line;
    const isJobControl = signal === 'SIGSTOP' || signal === 'SIGCONT';
    this.#hasSecondSignal ||= this.#forwarded.has('SIGTERM') && INTERRUPTS.includes(signal);
    this.#forwarded.add(signal);
    if (forwardTo === 'command' && !isJobControl) processes.signalMainProcess(signal);
    else if (signal !== 'SIGTERM') processes.signal(signal);
    else if (
      forwardTo === undefined &&
      this.#exitCode === undefined &&
      mayStopChildren(processes.group)
    ) {
      this.#owesSigterm = true;
      processes.signalMainProcess(signal);
    } else this.#cancelGroup(processes);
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
      if (isHelperShell(id)) sendSignal(id, 'SIGKILL');
    }
  }

  /** Lets the sentinel in the command's process group exit. Call this when the helper shell is done. */
  dismissSentinel(): void {
    this.#reports?.end();
    // SIGSTOP may have stopped the sentinel. After the deadline, no process may continue.
    if (!this.#ending && !this.#deps.isLate()) this.#processes?.signal('SIGCONT');
  }

  /** Makes a termination that has not begun count as a crash. The lock is still valid, and needs its crash delay. */
  countAsCrash(): void {
    this.#endsAsCrash ||= !this.#ending;
  }

  /** Terminates the command, and notifies `leasehold exec` when all its processes have exited. */
  terminate(): void {
    if (this.#ending) return;
    this.#ending = true;
    void this.#endAll();
  }

  /** A new Unix session also gives the command its own process group. */
  #startInOwnSession(): void {
    const { command, arguments: words, environment, input, descriptors } = this.#line;
    const fail = ({ code = '', message }: NodeJS.ErrnoException): void =>
      this.#deps.send({ type: 'failed', code, message });
    try {
      const child = spawn(command, words, {
        env: environment,
        stdio: stdioWith(descriptors, input === 'none' ? { 0: 'ignore' } : {}),
        detached: true,
      });
      if (child.pid === undefined) child.on('error', fail);
      else this.#adopt(child.pid);
      this.#reaped = new Promise((resolve) => child.once('exit', resolve));
      child.on('exit', (code, signal) => void this.#exited(code, signal));
    } catch (error) {
      // `spawn` throws some errors synchronously, as when there are too many arguments.
      // Report them after the constructor has returned, like the others.
      queueMicrotask(() => fail(error as NodeJS.ErrnoException));
    }
  }

  /** Reads the reports of the helper shell, which `terminal-job.ts` describes. */
  #followHelper({ reportsFd }: Helper): void {
    let text = '';
    let status = 'SIGKILL';
    const reports = (this.#reports = new Socket({ fd: reportsFd }).setEncoding('utf8'));
    reports.on('data', (chunk: string) => {
      const lines = (text + chunk).split('\n');
      text = lines.pop() ?? '';
      for (const [report, value = ''] of lines.map((line) => line.split(' '))) {
        if (report === 'exited') {
          status = value;
          this.dismissSentinel();
        } else if (this.#ending) continue;
        else if (report === 'ready') this.#adopt(Number(value));
        else if (report === 'keyboard') this.#onKeyboardSignal(value as KeyboardSignal);
        else this.#deps.send({ type: 'stopped', signal: Number(value) });
      }
    });
    reports.on('error', () => undefined);
    reports.on('close', () => {
      this.#helper = undefined;
      if (status.startsWith('SIG')) void this.#exited(null, status as NodeJS.Signals);
      else void this.#exited(Number(status), null);
    });
  }

  #onKeyboardSignal(signal: KeyboardSignal): void {
    // An interactive shell, which ignores SIGTTOU, also keeps the terminal's signals from its caller without leasehold.
    const isInteractive = this.#processes && ignoresSignal(this.#processes.group, 'SIGTTOU');
    if (!this.#forwarded.has(signal) && !isInteractive) this.#keyboardSignal = signal;
  }

  #cancelGroup(processes: CommandProcesses): void {
    this.#owesSigterm = false;
    this.#cancellation ??= new Cancellation(processes);
    processes.signal('SIGTERM');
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
    await this.#processes?.endWithDetached(this.#deps.isLate);
    // Wait until the direct child process is reaped, or it would remain as a zombie.
    await this.#reaped;
    const outcome = {
      type: 'terminated',
      exitCode: this.#exitCode,
      wasKilled: this.#wasKilled,
    } as const;
    this.#deps.send(this.#endsAsCrash ? KILLED : outcome);
  }

  async #exited(code: number | null, signal: NodeJS.Signals | null): Promise<void> {
    this.#exitCode = signal === null ? (code ?? 0) : exitCodeOfSignal(signal);
    const isEnding = (): boolean => this.#ending;
    if (isEnding()) return;
    const processes = this.#processes;
    // The helper shell reports the command's signal as an exit code.
    const diedOfSigterm =
      this.#line.input === 'terminal' ? code === exitCodeOfSignal('SIGTERM') : signal === 'SIGTERM';
    const owesSigterm = this.#owesSigterm;
    // After a freeze, another process may hold the lock, so no SIGTERM handler may start.
    if (processes && owesSigterm && !this.#deps.isLate()) this.#cancelGroup(processes);
    const leftovers =
      processes !== undefined &&
      (await endLeftovers({
        processes,
        cleanupTimeoutMs: this.#line.cleanupTimeoutMs,
        cancellation: () =>
          (diedOfSigterm || owesSigterm) && !this.#hasSecondSignal ? this.#cancellation : undefined,
        isEnding,
        isLate: this.#deps.isLate,
        report: this.#deps.send,
      }));
    const keyboardSignal = this.#keyboardSignal;
    const wasKilled = this.#wasKilled;
    if (!isEnding())
      this.#deps.send({ type: 'ended', code, signal, leftovers, wasKilled, keyboardSignal });
  }
}

/**
 * Whether a process may stop its own children on SIGTERM, as Terraform does. A shell does not, and neither is an unknown
 * program trusted to.
 */
function mayStopChildren(id: number): boolean {
  const program = programOf(id) || basename(psColumns(id, ['comm'], PS_TIMEOUT_MS));
  return program !== '' && !SHELLS.test(program);
}
