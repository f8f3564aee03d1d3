import { isLeaseholdError } from '../util/errors.ts';
import { explanationOf } from '../util/explanation.ts';
import { EXIT, EXIT_OF_ERROR, exitCodeOfSignal } from './exit-codes.ts';
import { messageText } from './output/command-line.ts';
import { oneLine } from './output/escape.ts';
import { SignalHandling } from './signal-receiver.ts';
import { printLines, printMessage } from './stderr.ts';
import { messageOfError } from '../util/message.ts';

/** Prints why the child command could not be started, and returns the exit code. */
export function notStarted(
  command: string,
  { code, message }: Pick<NodeJS.ErrnoException, 'code' | 'message'>,
): number {
  const isMissing = code === 'ENOENT';
  printMessage(
    `${command}: ${isMissing ? 'command not found' : `cannot be executed (${message})`}`,
  );
  return isMissing ? EXIT.notFound : EXIT.notExecutable;
}

/**
 * Returns the abort reason of a lock's or leadership's signal, as text for an error message. The watchdog process may
 * notice the expiry before the library does. The signal then has no reason yet, so a default text is returned.
 */
export function reasonOf(signal: AbortSignal): string {
  const reason: unknown = signal.reason;
  if (isLeaseholdError(reason)) return explanationOf(reason)?.cause ?? reason.message;
  return 'the lock or leadership was not renewed in time';
}

export class Failure extends Error {
  readonly exitCode: number;

  constructor(exitCode: number, message: string) {
    super(message);
    this.exitCode = exitCode;
  }
}

/** Prints the error in one line and returns the exit code. */
export function exitCodeOfError(error: unknown): number {
  const signal = SignalHandling.current?.received;
  // A signal interrupted the program and caused this error, so report the signal instead.
  if (signal) return exitCodeOfSignal(signal);
  if (error instanceof Failure) {
    printMessage(error.message);
    return error.exitCode;
  }
  if (isLeaseholdError(error)) {
    printMessage(oneLine(messageText(messageOfError(error))));
    return EXIT_OF_ERROR[error.code];
  }
  if (isAddressFailure(error)) {
    printMessage(`cannot listen on this address (${error.message}): choose another one`);
    return EXIT.system;
  }
  const trace = error instanceof Error ? (error.stack ?? error.message) : String(error);
  printLines(`unexpected error: ${trace}`.split('\n'));
  return EXIT.internal;
}

/**
 * Whether the error means that an HTTP server could not listen on its address. Errors of outgoing connections never
 * match, because the library wraps those in a `LeaseholdError`.
 */
function isAddressFailure(error: unknown): error is NodeJS.ErrnoException {
  const { syscall } = (error instanceof Error ? error : {}) as NodeJS.ErrnoException;
  return syscall === 'listen' || syscall === 'getaddrinfo';
}
