import { exitCodeOfSignal } from './exit-codes.ts';

/** Signals that are forwarded to the command. SIGTSTP and SIGCONT are handled separately. */
export const FORWARDED_SIGNALS = [
  'SIGINT',
  'SIGTERM',
  'SIGHUP',
  'SIGQUIT',
  'SIGUSR1',
  'SIGUSR2',
  'SIGWINCH',
] as const satisfies readonly NodeJS.Signals[];

type Forwarded = (typeof FORWARDED_SIGNALS)[number];

/** Signals that end a wait. */
const ENDING: ReadonlySet<NodeJS.Signals> = new Set([
  'SIGINT',
  'SIGTERM',
  'SIGHUP',
  'SIGQUIT',
  'SIGUSR2',
]);

export interface SignalReceiver {
  forward(signal: Forwarded): void;
  /** SIGTSTP, which Ctrl-Z sends if the command does not have the terminal itself. */
  suspend(): void;
  resume(): void;
}

/**
 * Decides what a signal does. While leasehold waits for a lock, it ends the wait. While the command runs, it goes to
 * the command. While the lock is released, only a second signal ends the program before that is done.
 */
export class SignalHandling {
  /** That of this program, if its command handles signals. */
  static current: SignalHandling | undefined;
  readonly #given = new AbortController();
  readonly #exit: (signal: NodeJS.Signals) => void;
  #received: NodeJS.Signals | undefined;
  #receiver: SignalReceiver | undefined;
  #isTerminating = false;
  readonly #suspend = (): void => this.#receiver?.suspend();

  /** @param exit - for a second signal */
  constructor(
    exit: (signal: NodeJS.Signals) => void = (signal) => process.exit(exitCodeOfSignal(signal)),
  ) {
    SignalHandling.current = this;
    this.#exit = exit;
    for (const signal of FORWARDED_SIGNALS) process.on(signal, () => this.#on(signal));
    process.on('SIGCONT', () => this.#receiver?.resume());
  }

  /** Aborts with the first signal that is not for the command. */
  get waiting(): AbortSignal {
    return this.#given.signal;
  }

  /** The signal that ended the wait. */
  get received(): NodeJS.Signals | undefined {
    return this.#received;
  }

  /** Whether the command was sent a SIGTERM. Then no other command is started. */
  get isTerminating(): boolean {
    return this.#isTerminating;
  }

  /** Sends all further signals to the receiver, until it is called with `undefined`. */
  handTo(receiver: SignalReceiver | undefined): void {
    this.#receiver = receiver;
    // Without a command, Ctrl-Z suspends the process as usual.
    process.off('SIGTSTP', this.#suspend);
    if (receiver) process.on('SIGTSTP', this.#suspend);
  }

  #on(signal: Forwarded): void {
    if (this.#receiver) {
      this.#isTerminating ||= signal === 'SIGTERM';
      this.#receiver.forward(signal);
    } else if (!ENDING.has(signal)) return;
    else if (this.#received) this.#exit(signal);
    else {
      this.#received = signal;
      this.#given.abort();
    }
  }
}
