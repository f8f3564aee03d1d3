import { isatty } from 'node:tty';
import { warningPrinter, type ConnectionFlags } from '../../../cli-runtime/connection-options.ts';
import { messageText } from '../../../cli-runtime/output/command-line.ts';
import { printMessage } from '../../../cli-runtime/stderr.ts';
import { isSilence, printWait } from '../../../cli-runtime/wait-output.ts';
import type { ConnectOptions, Leasehold, LeaseholdEvent } from '../../../index.ts';
import { WaitReporter } from './wait-reporter.ts';

interface WaitFlags extends ConnectionFlags {
  readonly try?: true;
}

export function isCi({ CI = '' }: NodeJS.ProcessEnv): boolean {
  return CI !== '' && CI !== 'false';
}

/** What `exec` prints until it has its lock. An ordinary wait is silent outside terminals and CI, because cron mails all output. */
export class WaitMessages {
  readonly #lock: string;
  readonly #flags: WaitFlags;
  readonly #warn = warningPrinter();
  #leasehold: Leasehold | undefined;
  #reporter: WaitReporter | undefined;

  constructor(lock: string, flags: WaitFlags) {
    this.#lock = lock;
    this.#flags = flags;
  }

  /** With `--verbose`, the log has all events instead. */
  get connectOptions(): Pick<ConnectOptions, 'onEvent'> {
    return this.#flags.verbose ? {} : { onEvent: (event) => this.#onEvent(event) };
  }

  /** Reports a silent holder until `acquiring` has settled, and in CI every cause of the wait. */
  async during<T>(leasehold: Leasehold, acquiring: Promise<T>): Promise<T> {
    this.#leasehold = leasehold;
    if (this.#flags.verbose || this.#flags.try || !isCi(process.env)) return acquiring;
    this.#reporter = new WaitReporter(
      leasehold.clock,
      () => leasehold.waitCause(this.#lock),
      (cause) => printWait(this.#lock, cause),
    );
    try {
      return await acquiring;
    } finally {
      this.#reporter.stop();
    }
  }

  /** Names the holder that a failed `--try` has found. */
  printTaken(leasehold: Leasehold): void {
    const cause = leasehold.waitCause(this.#lock);
    const why = cause ? `: ${messageText(cause.afterGivingUp)}` : '';
    printMessage(`lock ${this.#lock} is taken${why}`);
  }

  #onEvent(event: LeaseholdEvent): void {
    const hasCause = event.type === 'long-wait' || event.type === 'holder-silent';
    if (hasCause && this.#reporter) this.#reporter.check();
    else if (!this.#reporter && isSilence(event))
      printWait(this.#lock, this.#leasehold?.waitCause(this.#lock)?.whileWaiting);
    else this.#warn(event);
    if (event.type === 'waiting' && isatty(2))
      printMessage(`lock ${this.#lock} is taken: waiting for it`);
  }
}
