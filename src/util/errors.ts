/** The stable codes of all errors of leasehold. `docs/reference/errors.md` lists causes and remedies. */
export type LeaseholdErrorCode =
  | 'INVALID_ARGUMENT'
  | 'UNSAFE_CONFIGURATION'
  | 'CONFIGURATION'
  | 'API_UNREACHABLE'
  | 'API_ERROR'
  | 'UNAUTHORIZED'
  | 'FORBIDDEN'
  | 'NAMESPACE_NOT_FOUND'
  | 'NAMESPACE_TERMINATING'
  | 'TIMEOUT'
  | 'ABORTED'
  | 'REENTRANT'
  | 'DEADLOCK'
  | 'PERMITS_DISAGREE'
  | 'STATE_DISAGREES'
  | 'BROKEN'
  | 'UNKNOWN_OUTCOME'
  | 'LOST'
  | 'EXPIRED'
  | 'CLOSED'
  | 'FOREIGN_LEASE'
  | 'UNREADABLE_RECORD'
  | 'SERVER_UNREACHABLE'
  | 'SERVER_LIMIT';

/** The only error class of leasehold. Distinguish errors by `code`, which never changes. */
export class LeaseholdError extends Error {
  override readonly name = 'LeaseholdError';
  readonly code: LeaseholdErrorCode;

  constructor(code: LeaseholdErrorCode, message: string, options?: { cause?: unknown }) {
    // Omit an undefined cause. Otherwise Node would print `[cause]: undefined` with the error.
    super(message, options?.cause === undefined ? undefined : options);
    this.code = code;
  }

  /** Lets `instanceof` recognize the errors of another copy of the package, such as one in another bundle. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    if (this === LeaseholdError) return isLeaseholdError(value);
    return Function.prototype[Symbol.hasInstance].call(this, value);
  }
}

/**
 * Whether the value is an Error. `instanceof Error` is not enough: under Jest and jsdom, that check fails for errors
 * from Node's built-in modules.
 */
export function isError(value: unknown): value is Error {
  return value instanceof Error || Object.prototype.toString.call(value) === '[object Error]';
}

/** Converts a thrown value or an abort reason to an Error. */
export function asError(value: unknown): Error {
  return isError(value) ? value : new Error(String(value));
}

/** Returns the result of `read`, or undefined if it throws. */
export function unlessThrown<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

/**
 * Returns the message of a thrown value. Never throws: returns a fixed text if the value cannot be converted to a
 * string.
 */
export function textOf(error: unknown): string {
  try {
    return String(isError(error) ? error.message || error.name : error);
  } catch {
    return 'the thrown value cannot be converted to a string';
  }
}

/**
 * Whether `error` is a {@link LeaseholdError} with this code. Omit `code` to accept any.
 *
 * The function compares `name` and `code`, so it also recognizes errors from another copy of the package in the same
 * application.
 */
export function isLeaseholdError<Code extends LeaseholdErrorCode>(
  error: unknown,
  code: Code,
): error is LeaseholdError & { readonly code: Code };
/** Whether `error` is a {@link LeaseholdError}, also one from another copy of the package. */
export function isLeaseholdError(
  error: unknown,
  code?: LeaseholdErrorCode,
): error is LeaseholdError;
export function isLeaseholdError(error: unknown, code?: LeaseholdErrorCode): boolean {
  if (code !== undefined && typeof code !== 'string') {
    throw invalid(
      "isLeaseholdError() needs one code, as a string: write (error) => isLeaseholdError(error, 'LOST'), or omit the code",
      { cause: error },
    );
  }
  if (!isError(error) || error.name !== 'LeaseholdError') return false;
  return code === undefined || ('code' in error && error.code === code);
}

/** Creates an `INVALID_ARGUMENT` error. */
export function invalid(message: string, options?: ErrorOptions): LeaseholdError {
  return new LeaseholdError('INVALID_ARGUMENT', message, options);
}

/** Creates the `CLOSED` error. A client throws this error when the application uses the client after `close()`. */
export function closed(): LeaseholdError {
  return new LeaseholdError('CLOSED', 'this client was closed: create a new client with connect()');
}
