import { fork, type ChildProcess } from 'node:child_process';
import { setTimeout as delay } from 'node:timers/promises';
import { CommandProcesses, groupsMarked, ownMark, watchdogVariables } from './command-processes.ts';
import { notStarted, reasonOf } from '../../cli-runtime/exit-code-of.ts';
import { EXIT, exitCodeOfSignal } from '../../cli-runtime/exit-codes.ts';
import { WATCHDOG } from '../../cli-runtime/programs.ts';
import { say } from '../../cli-runtime/stderr.ts';
import {
  machineNow,
  type Deadline,
  type FromWatchdog,
  type ToWatchdog,
} from './watchdog-messages.ts';
import type { SignalHandling, SignalReceiver } from '../../cli-runtime/signal-receiver.ts';
import { canBeResumed, inputOfCommand, isForeground, isJob } from '../terminal.ts';

/** The lock or the term that must be held while the command runs. */
interface Protection {
  readonly validFor: number;
  readonly signal: AbortSignal;
}

/** `unwatched`: the command was ended because the watchdog died. */
type Ending =
  | Extract<FromWatchdog, { type: 'failed' | 'ended' | 'terminated' }>
  | { readonly type: 'unwatched' };

/** Half of the margin is left to the command after SIGTERM. The other half is for SIGKILL and late timers. */
const SHARE_OF_SIGTERM = 0.5;
/** If the command still runs this share of the margin after its time for SIGKILL, the watchdog is considered stuck. */
const SHARE_OF_SIGKILL = 0.1;
const SHORTEST_POLL_MS = 10;
/** After the watchdog has died, a command that it had just started may still appear for this long. */
const UNTOLD_MS = 500;
const LONGEST_POLL_MS = 1_000;

/**
 * Runs one command under a watchdog (`watchdog.ts`) and tells that how long the command may run. It
 * is created while the lock is still waited for, so that the command starts without delay.
 */
export class Guard implements SignalReceiver {
  readonly #margin: number;
  /** The environment variable that marks the processes of the command, and those of nested commands. */
  readonly #mark = ownMark();
  readonly #ownsTerminal: boolean;
  readonly #watchdog: ChildProcess;
  readonly #ended = Promise.withResolvers<Ending>();
  #group: number | undefined;
  /** Whether the watchdog was told to start the command and has not answered yet. */
  #starting = false;
  /** When the command must be dead, after its lock or term was lost. */
  #killAt: number | undefined;
  #sent: Deadline = { validUntil: 0, killAt: 0 };
  #protection: Protection | undefined;
  #timer: NodeJS.Timeout | undefined;
  #stopped = false;

  /** @param margin - milliseconds between the end of our validity and the moment when somebody else may hold it */
  constructor(margin: number) {
    this.#margin = margin;
    this.#ownsTerminal = inputOfCommand() === 'terminal';
    const { NODE_OPTIONS: _, ...env } = process.env;
    this.#watchdog = fork(WATCHDOG, {
      env: { ...env, ...watchdogVariables() },
      // Without our own Node options, such as --inspect. NODE_OPTIONS are meant for the command.
      execArgv: ['--no-warnings'],
      stdio: ['inherit', 'inherit', 'inherit', 'ipc'],
      // In a session of its own, signals for our process group do not reach it. But only a process
      // of the terminal's session can watch a command in the terminal.
      detached: !this.#ownsTerminal,
    });
    this.#watchdog.on('message', (message: FromWatchdog) => this.#receive(message));
    this.#watchdog.on('error', () => void this.#unwatched());
    // Unlike `exit`, this comes after all messages.
    this.#watchdog.on('disconnect', () => void this.#unwatched());
  }

  /**
   * Runs the command until none of its processes runs any more, and says how it has ended if that is not by itself.
   *
   * @param variables - added to the environment
   * @returns the exit code; undefined if the command was ended because the lock or the term was lost
   */
  async run(
    [command = '', ...commandArguments]: readonly string[],
    variables: Readonly<Record<string, string>>,
    protection: Protection,
    signals: SignalHandling,
  ): Promise<number | undefined> {
    this.#protection = protection;
    const wanted = inputOfCommand();
    const input = wanted === 'terminal' && !this.#ownsTerminal ? 'inherit' : wanted;
    const environment = { ...process.env, ...variables, [this.#mark]: '1' };
    const line = { command, arguments: commandArguments, environment, mark: this.#mark, input };
    this.#sent = this.#deadline();
    this.#starting = true;
    this.#send({ type: 'start', line, deadline: this.#sent });
    signals.handTo(this);
    const stop = (): void => this.#stop(signals.isTerminating);
    protection.signal.addEventListener('abort', stop, { once: true });
    if (protection.signal.aborted) stop();
    this.#extend();
    try {
      return exitCodeOf(await this.#ended.promise, command, protection.signal);
    } finally {
      this.#protection = undefined;
      clearTimeout(this.#timer);
      protection.signal.removeEventListener('abort', stop);
      signals.handTo(undefined);
    }
  }

  /** Ends the watchdog if it has no command. */
  dismiss(): void {
    if (this.#watchdog.connected) this.#watchdog.disconnect();
  }

  forward(signal: NodeJS.Signals): void {
    this.#send({ type: 'signal', signal });
  }

  suspend(): void {
    if (!canBeResumed()) return;
    // Not SIGTSTP: the kernel ignores it in a process group that no shell could continue.
    this.#send({ type: 'signal', signal: 'SIGSTOP' }, () => process.kill(process.pid, 'SIGSTOP'));
  }

  resume(): void {
    const foreground = isForeground();
    if (this.#stopped) this.#send({ type: 'resume', foreground });
    else this.#send({ type: 'signal', signal: 'SIGCONT' });
    this.#stopped = false;
  }

  #receive(message: FromWatchdog): void {
    this.#starting = false;
    switch (message.type) {
      case 'started':
        this.#group = message.group;
        break;
      case 'stopped':
        if (!isJob()) {
          this.#send({ type: 'resume', foreground: true });
          break;
        }
        this.#stopped = true;
        // The user's shell waits until we stop, too. Then it takes the terminal back.
        process.kill(process.pid, 'SIGSTOP');
        break;
      default:
        this.#group = undefined;
        this.#ended.resolve(message);
    }
  }

  /** Tells the watchdog the new deadline after each renewal. */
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
    // Poll more often towards the end, so that the watchdog learns of a late renewal in time.
    const pollMs = Math.min(LONGEST_POLL_MS, Math.max(SHORTEST_POLL_MS, validFor / 8));
    this.#timer = setTimeout(() => this.#extend(), pollMs);
  }

  /** If the process is paused between the two readings, the deadline is too early, never too late. */
  #deadline(): Deadline {
    const now = machineNow();
    const validUntil = now + (this.#protection?.validFor ?? 0);
    return { validUntil, killAt: validUntil + this.#margin * SHARE_OF_SIGTERM };
  }

  /**
   * Tells the command to end. If somebody asked for the end of a term, the term is still valid and
   * renewed until the command has ended, which may take its time.
   */
  #stop(isTerminating: boolean): void {
    if (!this.#protection?.validFor) this.#end();
    // Many programs end at once after a second SIGTERM, so send only one.
    else if (!isTerminating) this.#send({ type: 'end', killAt: this.#sent.killAt });
  }

  #end(): void {
    const killAt = (this.#killAt ??= this.#latest);
    this.#send({ type: 'end', killAt });
    // If the watchdog does not end the command in time, for example because it was stopped, {@link #unwatched} does.
    const backstop = killAt - machineNow() + this.#margin * SHARE_OF_SIGKILL;
    setTimeout(() => this.#watchdog.kill('SIGKILL'), Math.max(0, backstop)).unref();
  }

  async #unwatched(): Promise<void> {
    const killAt = this.#killAt ?? this.#latest;
    const end = (group: number): Promise<void> =>
      new CommandProcesses(group, this.#mark).end(() => machineNow() >= killAt);
    if (this.#group !== undefined) await end(this.#group);
    // The watchdog may have started the command and died before it could report that.
    for (const until = machineNow() + UNTOLD_MS; this.#starting && machineNow() < until;) {
      await Promise.all(groupsMarked(this.#mark).map(end));
      await delay(SHORTEST_POLL_MS);
    }
    this.#ended.resolve({ type: this.#killAt === undefined ? 'unwatched' : 'terminated' });
  }

  /** When a command must be dead that is told to end at this moment. */
  get #latest(): number {
    return Math.min(this.#sent.killAt, machineNow() + this.#margin * SHARE_OF_SIGTERM);
  }

  #send(message: ToWatchdog, sent?: () => void): void {
    // If the channel is closed, the watchdog has died, and {@link #unwatched} ends the command.
    if (this.#watchdog.connected) this.#watchdog.send(message, () => sent?.());
  }
}

function exitCodeOf(ending: Ending, command: string, protectedBy: AbortSignal): number | undefined {
  switch (ending.type) {
    case 'failed':
      return notStarted(command, ending);
    case 'ended':
      if (ending.leftovers) {
        say('ended what the command had left running, before releasing the lock');
      }
      return ending.signal === null ? (ending.code ?? 0) : exitCodeOfSignal(ending.signal);
    case 'terminated':
      say(`${reasonOf(protectedBy)}; the command was ended`);
      return undefined;
    case 'unwatched':
      say('the watchdog was killed, so the command was ended');
      return EXIT.internal;
  }
}
