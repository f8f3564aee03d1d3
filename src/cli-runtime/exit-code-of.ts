import { isLeaseholdError } from '../util/errors.ts';
import { EXIT, EXIT_OF_ERROR, exitCodeOfSignal } from './exit-codes.ts';
import { withConnectionFlags } from './output/command-line.ts';
import { SignalHandling } from './signal-receiver.ts';
import { printMessage } from './stderr.ts';

/** Prints why the command could not be started, and returns the exit code. */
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

/** The reason why the library aborted a hold. The signal has no reason yet if the watchdog reacted first. */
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
  // The error is only a consequence of the signal that interrupted the program.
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
 * Whether this is an error from `listen` of an HTTP server. Errors of the library's own connections do not match,
 * because the library wraps them.
 */
function isAddressFailure(error: unknown): error is NodeJS.ErrnoException {
  const { syscall } = (error instanceof Error ? error : {}) as NodeJS.ErrnoException;
  return syscall === 'listen' || syscall === 'getaddrinfo';
}
