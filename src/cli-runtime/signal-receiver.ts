import { exit, markInterrupted } from './exit.ts';
import { exitCodeOfSignal } from './exit-codes.ts';

/** Signals that leasehold forwards to its child command. SIGTSTP and SIGCONT are handled separately. */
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

/** Signals that cancel the wait for a lock or for leadership. */
const TERMINATING_SIGNALS: ReadonlySet<NodeJS.Signals> = new Set([
  'SIGINT',
  'SIGTERM',
  'SIGHUP',
  'SIGQUIT',
  'SIGUSR2',
]);

export interface SignalReceiver {
  forward(signal: Forwarded): void;
  /**
   * Handles SIGTSTP. On Ctrl-Z, leasehold receives this signal if its child command is not the terminal's foreground
   * process.
   */
  suspend(): void;
  resume(): void;
}

/**
 * Handles the signals of a CLI process. While leasehold waits for a lock, a signal cancels the wait. While the child
 * command runs, signals are forwarded to the child. While leasehold releases the lock, the first signal does not
 * interrupt it, but a second signal exits the process immediately.
 */
export class SignalHandling {
  /** The signal handler of this process. Undefined if the running CLI command has not created one. */
  static current: SignalHandling | undefined;
  readonly #waitController = new AbortController();
  readonly #exit: (signal: NodeJS.Signals) => void;
  #received: NodeJS.Signals | undefined;
  #receiver: SignalReceiver | undefined;
  #isTerminating = false;
  #ignoresHangup = false;
  readonly #suspend = (): void => this.#receiver?.suspend();

  /** @param onSecondSignal - called on a second signal */
  constructor(
    onSecondSignal: (signal: NodeJS.Signals) => void = (signal) => exit(exitCodeOfSignal(signal)),
  ) {
    SignalHandling.current = this;
    this.#exit = onSecondSignal;
    for (const signal of FORWARDED_SIGNALS) process.on(signal, () => this.#onSignal(signal));
    process.on('SIGCONT', () => this.#receiver?.resume());
  }

  /** Aborts when a terminating signal, such as SIGINT, arrives while no child command runs. */
  get waiting(): AbortSignal {
    return this.#waitController.signal;
  }

  /** The signal that cancelled the wait for a lock or for leadership, if any. */
  get received(): NodeJS.Signals | undefined {
    return this.#received;
  }

  /** Whether SIGTERM was forwarded to the child command. If so, the child must not be restarted. */
  get isTerminating(): boolean {
    return this.#isTerminating;
  }

  /** Lets SIGHUP cancel no wait and no release. A running command still gets it. */
  ignoreHangup(): void {
    this.#ignoresHangup = true;
  }

  /** Forwards all further signals to the receiver. Pass `undefined` to stop forwarding. */
  forwardTo(receiver: SignalReceiver | undefined): void {
    this.#receiver = receiver;
    // Handle SIGTSTP only while a child command runs. At other times, Ctrl-Z suspends this process as usual.
    process.off('SIGTSTP', this.#suspend);
    if (receiver) process.on('SIGTSTP', this.#suspend);
  }

  #onSignal(signal: Forwarded): void {
    if (this.#receiver) {
      this.#isTerminating ||= signal === 'SIGTERM';
      this.#receiver.forward(signal);
      return;
    }
    if (!TERMINATING_SIGNALS.has(signal) || (signal === 'SIGHUP' && this.#ignoresHangup)) return;
    if (signal === 'SIGINT') markInterrupted();
    if (this.#received) this.#exit(signal);
    else {
      this.#received = signal;
      this.#waitController.abort();
    }
  }
}
