import { isLeaseholdError } from '../util/errors.ts';
import { EXIT, EXIT_OF_ERROR, exitCodeOfSignal } from './exit-codes.ts';
import { withConnectionFlags } from './output/command-line.ts';
import { SignalHandling } from './signal-receiver.ts';
import { say } from './stderr.ts';

/** Says why the command was not started, and returns the exit code. */
export function notStarted(
  command: string,
  { code, message }: Pick<NodeJS.ErrnoException, 'code' | 'message'>,
): number {
  const isMissing = code === 'ENOENT';
  say(`${command}: ${isMissing ? 'command not found' : `cannot be executed (${message})`}`);
  return isMissing ? EXIT.notFound : EXIT.notExecutable;
}

/** Why the library ended a hold. If the watchdog was faster, there is no reason yet. */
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
  // The user ended the program, which caused the error.
  if (signal) return exitCodeOfSignal(signal);
  if (error instanceof Failure) {
    say(error.message);
    return error.exitCode;
  }
  if (isLeaseholdError(error)) {
    say(withConnectionFlags(error.message.replace(/\s*\n\s*/g, ' ')));
    return EXIT_OF_ERROR[error.code];
  }
  if (isAddressFailure(error)) {
    say(`cannot serve at this address (${error.message}): choose another one`);
    return EXIT.system;
  }
  say(
    `unexpected error: ${error instanceof Error ? (error.stack ?? error.message) : String(error)}`,
  );
  return EXIT.internal;
}

/** Whether `listen` of an HTTP server has failed. The library wraps errors of its own connections. */
function isAddressFailure(error: unknown): error is NodeJS.ErrnoException {
  const { syscall } = (error instanceof Error ? error : {}) as NodeJS.ErrnoException;
  return syscall === 'listen' || syscall === 'getaddrinfo';
}
