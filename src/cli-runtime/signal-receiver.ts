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
  /** Handles SIGTSTP, which leasehold receives on Ctrl-Z if the command is not in the terminal's foreground. */
  suspend(): void;
  resume(): void;
}

/**
 * Dispatches signals by phase. While leasehold waits for a lock, a signal cancels the wait. While the command runs,
 * signals are forwarded to it. While the lock is being released, only a second signal exits before the release is
 * complete.
 */
export class SignalHandling {
  /** The instance of this process, if the running CLI command handles signals. */
  static current: SignalHandling | undefined;
  readonly #waitController = new AbortController();
  readonly #exit: (signal: NodeJS.Signals) => void;
  #received: NodeJS.Signals | undefined;
  #receiver: SignalReceiver | undefined;
  #isTerminating = false;
  readonly #suspend = (): void => this.#receiver?.suspend();

  /** @param exit - called on a second signal */
  constructor(
    exit: (signal: NodeJS.Signals) => void = (signal) => process.exit(exitCodeOfSignal(signal)),
  ) {
    SignalHandling.current = this;
    this.#exit = exit;
    for (const signal of FORWARDED_SIGNALS) process.on(signal, () => this.#onSignal(signal));
    process.on('SIGCONT', () => this.#receiver?.resume());
  }

  /** Aborts on the first terminating signal that is not forwarded to the command. */
  get waiting(): AbortSignal {
    return this.#waitController.signal;
  }

  /** The signal that cancelled the wait. */
  get received(): NodeJS.Signals | undefined {
    return this.#received;
  }

  /** Whether SIGTERM was forwarded to the command. If so, the command must not be restarted. */
  get isTerminating(): boolean {
    return this.#isTerminating;
  }

  /** Forwards all further signals to the receiver. Pass `undefined` to stop forwarding. */
  forwardTo(receiver: SignalReceiver | undefined): void {
    this.#receiver = receiver;
    // Without a command, Ctrl-Z suspends the process as usual.
    process.off('SIGTSTP', this.#suspend);
    if (receiver) process.on('SIGTSTP', this.#suspend);
  }

  #onSignal(signal: Forwarded): void {
    if (this.#receiver) {
      this.#isTerminating ||= signal === 'SIGTERM';
      this.#receiver.forward(signal);
    } else if (!TERMINATING_SIGNALS.has(signal)) return;
    else if (this.#received) this.#exit(signal);
    else {
      this.#received = signal;
      this.#waitController.abort();
    }
  }
}
