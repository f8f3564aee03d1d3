import { isLeaseholdError } from '../util/errors.ts';
import { EXIT, EXIT_OF_ERROR, exitCodeOfSignal } from './exit-codes.ts';
import { withConnectionFlags } from './output/command-line.ts';
import { SignalHandling } from './signal-receiver.ts';
import { printMessage } from './stderr.ts';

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
 * Returns the reason why a lock's or a term's signal was aborted, for a message. If the watchdog process noticed the
 * expiry before the library did, the signal has no reason yet and a default text is used.
 */
export function reasonOf(signal: AbortSignal): string {
  const reason: unknown = signal.reason;
  if (isLeaseholdError(reason)) return reason.message.replace(/; stop .*$/, '');
  return 'it was not renewed in time';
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
    printMessage(withConnectionFlags(error.message.replace(/\s*\n\s*/g, ' ')));
    return EXIT_OF_ERROR[error.code];
  }
  if (isAddressFailure(error)) {
    printMessage(`cannot serve at this address (${error.message}): choose another one`);
    return EXIT.system;
  }
  printMessage(
    `unexpected error: ${error instanceof Error ? (error.stack ?? error.message) : String(error)}`,
  );
  return EXIT.internal;
}

/**
 * Whether an HTTP server failed to listen on its address. Errors of the client's own connections never match, because
 * the library wraps them in a `LeaseholdError`.
 */
function isAddressFailure(error: unknown): error is NodeJS.ErrnoException {
  const { syscall } = (error instanceof Error ? error : {}) as NodeJS.ErrnoException;
  return syscall === 'listen' || syscall === 'getaddrinfo';
}
