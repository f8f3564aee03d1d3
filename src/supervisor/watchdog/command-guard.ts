import { fork, type ChildProcess } from 'node:child_process';
import type { Socket } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import {
  CommandProcesses,
  groupsMarked,
  ownOrigin,
  watchdogVariables,
} from './command-processes.ts';
import {
  exitCodeOf,
  interruptionOf,
  type CommandOutcome,
  type Interruption,
} from './command-outcome.ts';
import type { Holdings } from './holdings.ts';
import { TerminalJob } from './terminal-job.ts';
import { WATCHDOG } from '../../cli-runtime/programs.ts';
import { printMessage } from '../../cli-runtime/stderr.ts';
import {
  machineNow,
  type CommandLine,
  type Deadline,
  type FromWatchdog,
  type SignalPolicy,
  type ToWatchdog,
} from './watchdog-messages.ts';
import type { SignalHandling, SignalReceiver } from '../../cli-runtime/signal-receiver.ts';
import { invalid } from '../../util/errors.ts';
import { INHERITED_FDS, unusedFds } from '../descriptors.ts';
import { throughShell } from '../exact-environment.ts';
import { withHangupIgnored } from '../hangup.ts';
import { stdioWith } from '../stdio.ts';
import { inputOfCommand, maySuspend } from '../terminal.ts';

/** The lock or the term that must be held while the command runs. */
interface Protection {
  readonly validFor: number;
  readonly signal: AbortSignal;
}

/**
 * The command's grace period after SIGTERM, as a fraction of the safety margin. The margin is the time from losing a
 * lock until another process can take the lock. The rest of the margin is reserved for SIGKILL and late timers.
 */
const SIGTERM_GRACE_FRACTION = 0.5;
/**
 * The watchdog counts as stuck if its SIGKILL is late by this fraction of the safety margin. The margin is the time
 * from losing a lock until another process can take the lock.
 */
const SIGKILL_DELAY_FRACTION = 0.1;
const MIN_POLL_MS = 10;
/** How long to search for the command's processes if the watchdog dies before reporting the command's PID. */
const UNREPORTED_START_MS = 500;
const MAX_POLL_MS = 1_000;
/** The watchdog's descriptors for our messages, and for the reports of the helper shell. */
const [IPC_FD = 0, REPORTS_FD = 0] = unusedFds(2);

/**
 * Throws on Windows. Windows has no process groups, so the watchdog could not stop a command that has lost its lock.
 *
 * @throws LeaseholdError `INVALID_ARGUMENT`
 */
export function checkCanStopCommands(): void {
  if (process.platform !== 'win32') return;
  throw invalid(
    'on Windows, leasehold cannot stop a command that loses its lock or leadership, so the command was not started: run leasehold in WSL, or in a Linux container',
  );
}

interface CommandResult {
  /** Undefined if the command was terminated because the lock or term was lost, or had to pass on. */
  readonly code: number | undefined;
  /** If set, requests of the command may still run. */
  readonly interruption: Interruption | undefined;
}

/**
 * Runs one command under a watchdog process (`watchdog.ts`), and tells the watchdog until when the lock is valid.
 * Create this object before the lock is granted, so that the watchdog is ready in time.
 */
export class CommandGuard implements SignalReceiver {
  readonly #margin: number;
  readonly #policy: SignalPolicy;
  readonly #origin = ownOrigin();
  readonly #watchdog: ChildProcess;
  readonly #ended = Promise.withResolvers<CommandOutcome>();
  #job: TerminalJob | undefined;
  #group: number | undefined;
  /** Whether the `start` message was sent to the watchdog and is still unanswered. */
  #starting = false;
  /** The time by which the command must be dead. Set when its lock or term is lost. */
  #killAt: number | undefined;
  #sent: Deadline = { validUntil: 0, killAt: 0 };
  #protection: Protection | undefined;
  #timer: NodeJS.Timeout | undefined;
  readonly #onExit = (): void => this.#send({ type: 'exiting' });

  /**
   * @param margin - milliseconds from losing the lock or leadership until another process can take over
   * @param holdings - what the watchdog releases if this process dies
   */
  constructor(margin: number, policy: SignalPolicy, holdings: Holdings | undefined) {
    this.#policy = policy;
    this.#margin = margin;
    const { NODE_OPTIONS: _, ...env } = process.env;
    this.#watchdog = fork(WATCHDOG, {
      env: { ...env, ...watchdogVariables() },
      // Do not pass Node options such as --inspect to the watchdog. NODE_OPTIONS is removed above, because those
      // options are meant for the command.
      execArgv: ['--no-warnings'],
      stdio: stdioWith(INHERITED_FDS, { [IPC_FD]: 'ipc', [REPORTS_FD]: 'pipe' }),
      // In its own Unix session, the watchdog gets no signal that is meant for our process group or our terminal. One
      // such signal could otherwise kill or stop both processes.
      detached: true,
    });
    this.#watchdog.on('message', (message: FromWatchdog) => this.#receive(message));
    this.#watchdog.on('error', () => void this.#onWatchdogExit());
    // Use `disconnect` instead of `exit`. Only `disconnect` guarantees that all of the watchdog's messages have
    // arrived.
    this.#watchdog.on('disconnect', () => void this.#onWatchdogExit());
    process.once('exit', this.#onExit);
    if (!holdings) return;
    holdings.onChange = () => {
      const { snapshot } = holdings;
      if (snapshot) this.#send({ type: 'holdings', holdings: snapshot });
    };
  }

  /**
   * Runs the command until all its processes have exited. Prints the reason if the command did not exit by itself.
   *
   * @param variables - added to the environment
   */
  async run(
    words: readonly string[],
    variables: Readonly<Record<string, string>>,
    protection: Protection,
    signals: SignalHandling,
  ): Promise<CommandResult> {
    const line = this.#commandLine(words, variables);
    this.#protection = protection;
    this.#sent = this.#deadline();
    this.#start(line);
    signals.forwardTo(this);
    const stop = (): void => this.#stop(signals.isTerminating);
    protection.signal.addEventListener('abort', stop, { once: true });
    if (protection.signal.aborted) stop();
    this.#extend();
    let outcome: CommandOutcome;
    try {
      outcome = await this.#ended.promise;
      await this.#job?.close();
    } finally {
      this.#protection = undefined;
      clearTimeout(this.#timer);
      protection.signal.removeEventListener('abort', stop);
      signals.forwardTo(undefined);
    }
    const code = exitCodeOf(outcome, words[0] ?? '', protection.signal);
    return { code, interruption: interruptionOf(outcome) };
  }

  /** Ends the watchdog. Call this after the release. A command that still runs is terminated. */
  dismiss(): void {
    process.off('exit', this.#onExit);
    if (this.#group === undefined && !this.#starting) this.#watchdog.kill('SIGKILL');
    else if (this.#watchdog.connected) this.#watchdog.disconnect();
  }

  forward(signal: NodeJS.Signals): void {
    this.#send({ type: 'signal', signal });
  }

  suspend(): void {
    if (!maySuspend()) return;
    // Use SIGSTOP, because the kernel ignores SIGTSTP in an orphaned process group.
    const stop = { type: 'signal', signal: 'SIGSTOP' } as const;
    if (this.#job?.helper === undefined) {
      this.#send(stop, () => process.kill(process.pid, 'SIGSTOP'));
      return;
    }
    // Stop only after the helper shell has taken the terminal from the command, or it would take it from the user's shell.
    this.#job.requestStop();
    this.#send(stop);
  }

  resume(): void {
    if (this.#job?.helper === undefined) this.#send({ type: 'signal', signal: 'SIGCONT' });
    else this.#job.resume();
  }

  #commandLine(words: readonly string[], variables: Readonly<Record<string, string>>): CommandLine {
    const input = inputOfCommand();
    const plain = {
      words,
      environment: { ...process.env, ...variables, [this.#origin.mark]: '1' },
    };
    const inShell = this.#policy.ignoresHangup ? withHangupIgnored : throughShell;
    const needsShell = this.#policy.ignoresHangup || input === 'terminal';
    const invocation = needsShell ? inShell(plain) : plain;
    const [command = '', ...commandArguments] = invocation.words;
    return {
      command,
      arguments: commandArguments,
      environment: invocation.environment,
      input,
      descriptors: INHERITED_FDS,
      ...this.#origin,
      ...this.#policy,
    };
  }

  #start(line: CommandLine): void {
    const fail = ({ code = '', message }: NodeJS.ErrnoException): void =>
      this.#ended.resolve({ type: 'failed', code, message });
    if (line.input === 'terminal') {
      const reports = this.#watchdog.stdio[REPORTS_FD] as Socket;
      // The watchdog has died, which {@link #onWatchdogExit} reports.
      if (reports.destroyed) return;
      try {
        this.#job = new TerminalJob(line, reports);
        this.#job.exited.then(() => this.#send({ type: 'helper-exited' }), fail);
      } catch (error) {
        fail(error as NodeJS.ErrnoException);
      }
      if (this.#job?.helper === undefined) return;
    }
    this.#starting = true;
    const id = this.#job?.helper;
    const helper = id === undefined ? undefined : { id, reportsFd: REPORTS_FD };
    this.#send({ type: 'start', line, deadline: this.#sent, helper });
  }

  #receive(message: FromWatchdog): void {
    this.#starting = false;
    switch (message.type) {
      case 'started':
        this.#group = message.group;
        void this.#job?.start(message.group);
        break;
      case 'stopped':
        this.#job?.onStopped(message.signal);
        break;
      case 'cleanup-pending': {
        const seconds = String(this.#policy.cleanupTimeoutMs / 1_000);
        printMessage(`waiting up to ${seconds} s for ${message.names.join(', ')} to clean up`);
        break;
      }
      case 'cleanup-timed-out':
        printMessage(
          `killing ${message.names.join(', ')}: to wait longer, raise --cleanup-timeout`,
        );
        break;
      default:
        this.#group = undefined;
        this.#ended.resolve(message);
    }
  }

  /** Polls how long the lock or term is still valid, and sends the watchdog the new deadline after each renewal. */
  #extend(): void {
    const protection = this.#protection;
    if (!protection) return;
    const deadline = this.#deadline();
    const validFor = deadline.validUntil - machineNow();
    if (validFor <= 0) {
      this.#end();
      return;
    }
    if (deadline.validUntil - this.#sent.validUntil > 1) {
      this.#sent = deadline;
      this.#send({ type: 'extend', deadline });
    }
    // Poll more often as the deadline approaches, so that the watchdog learns of a late renewal in time.
    const pollMs = Math.min(MAX_POLL_MS, Math.max(MIN_POLL_MS, validFor / 8));
    this.#timer = setTimeout(() => this.#extend(), pollMs);
  }

  /**
   * Computes when the watchdog must send SIGTERM and SIGKILL. Reads the clock first and `validFor` second. With this
   * order, a process pause between the two reads makes the deadline earlier, which is safe.
   */
  #deadline(): Deadline {
    const now = machineNow();
    const validUntil = now + (this.#protection?.validFor ?? 0);
    return { validUntil, killAt: validUntil + this.#margin * SIGTERM_GRACE_FRACTION };
  }

  /**
   * Asks the watchdog to terminate the command. While the lock or term is still valid, each renewal postpones the
   * SIGKILL. For example, a leader that was asked to resign keeps renewing its Lease, so its command has no time limit.
   */
  #stop(isTerminating: boolean): void {
    if (!this.#protection?.validFor) this.#end();
    // Skip this if SIGTERM was already forwarded to the command. Many programs exit without cleanup on a second
    // SIGTERM.
    else if (!isTerminating) this.#send({ type: 'end', killAt: this.#sent.killAt });
  }

  #end(): void {
    const killAt = (this.#killAt ??= this.#latestKillAt);
    this.#send({ type: 'end', killAt });
    const backstop = killAt - machineNow() + this.#margin * SIGKILL_DELAY_FRACTION;
    setTimeout(() => this.#onWatchdogLate(), Math.max(0, backstop)).unref();
  }

  /**
   * Takes over from a watchdog that has missed the deadline for SIGKILL, for example because it was frozen. Kills the
   * command's process group without waiting for the watchdog's exit. {@link #onWatchdogExit} kills the other groups.
   */
  #onWatchdogLate(): void {
    this.#watchdog.kill('SIGKILL');
    if (!this.#watchdog.connected || this.#group === undefined) return;
    new CommandProcesses(this.#group, this.#origin).signal('SIGKILL');
  }

  async #onWatchdogExit(): Promise<void> {
    const killAt = this.#killAt ?? this.#latestKillAt;
    const end = (group: number): Promise<void> =>
      new CommandProcesses(group, this.#origin).endWithDetached(() => machineNow() >= killAt);
    if (this.#group !== undefined) await end(this.#group);
    // The watchdog may have started the command and then died before reporting the command's PID. Find the command's
    // processes by their mark.
    for (
      const until = machineNow() + UNREPORTED_START_MS;
      this.#starting && machineNow() < until;
    ) {
      await Promise.all(groupsMarked(this.#origin.mark).map(end));
      await delay(MIN_POLL_MS);
    }
    this.#ended.resolve(
      this.#killAt === undefined
        ? { type: 'unwatched' }
        : { type: 'terminated', exitCode: undefined, wasKilled: true },
    );
  }

  /** The time by which the command must be dead if its termination starts now. */
  get #latestKillAt(): number {
    return Math.min(this.#sent.killAt, machineNow() + this.#margin * SIGTERM_GRACE_FRACTION);
  }

  #send(message: ToWatchdog, sent?: () => void): void {
    // If the channel is closed, the watchdog has died, and {@link #onWatchdogExit} terminates the command.
    if (this.#watchdog.connected) this.#watchdog.send(message, () => sent?.());
  }
}
