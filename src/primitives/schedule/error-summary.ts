import { isError, isLeaseholdError, unlessThrown } from '../../util/errors.ts';

const MAX_MESSAGE_LENGTH = 512;
/** The name of a type or a code, such as `TypeError`, `*fs.PathError` or `23505`. No sentence or URL matches. */
const IDENTIFIER = /^[\w.$*-]{1,128}$/;

/**
 * Describes why a run is incomplete, for its Lease. Everybody who can read Leases sees the result, and the message of
 * an application's error may contain a password. So only leasehold's own errors keep their message.
 */
export function errorSummary(error: unknown): string {
  // A getter of the application's error may throw.
  return unlessThrown(() => summaryOf(error)) ?? 'Error';
}

function summaryOf(error: unknown): string {
  if (isLeaseholdError(error) && error.message !== '')
    return error.message.slice(0, MAX_MESSAGE_LENGTH);
  if (!isError(error)) return 'a value that is no Error';
  const code = 'code' in error ? identifierOf(error.code) : undefined;
  return [identifierOf(error.name) ?? 'Error', code].filter(Boolean).join(' ');
}

function identifierOf(value: unknown): string | undefined {
  const text = typeof value === 'number' ? String(value) : value;
  return typeof text === 'string' && IDENTIFIER.test(text) ? text : undefined;
}
