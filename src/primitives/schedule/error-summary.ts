import { isError, isLeaseholdError, unlessThrown } from '../../util/errors.ts';
import type { RunOutcome } from '../../protocol/schedule.ts';

/** The name of a type or a code, such as `TypeError`, `*fs.PathError` or `23505`. No sentence or URL matches. */
const IDENTIFIER = /^[\w.$*-]{1,128}$/;

const WHY_ABORTED: Partial<Record<RunOutcome, string>> = {
  'timed-out': 'it has taken longer than atMost',
  stopped: 'it was told to stop',
  lost: 'its process lost its session',
};

/** The sidecar fails a run with these codes, and so does a lock inside the work. */
const WHY_FAILED: Readonly<Record<string, string | undefined>> = {
  LOST: 'a hold was lost, or the client of a sidecar has ended',
  EXPIRED: 'a hold has expired, or was not renewed in time',
};

/**
 * Describes why a run is incomplete, for its Lease. Everybody who can read Leases sees the result, so it never has the
 * message of an error: that may contain a password, and leasehold's own messages may quote it.
 */
export function errorSummary(end: {
  readonly outcome: RunOutcome;
  readonly error: unknown;
}): string {
  // A getter of the application's error may throw.
  return unlessThrown(() => summaryOf(end.outcome, end.error)) ?? 'Error';
}

function summaryOf(outcome: RunOutcome, error: unknown): string {
  const why = isLeaseholdError(error) && (WHY_ABORTED[outcome] ?? WHY_FAILED[error.code]);
  if (typeof why === 'string') return why;
  if (!isError(error)) return 'a value that is no Error';
  const code = 'code' in error ? identifierOf(error.code) : undefined;
  return [identifierOf(error.name) ?? 'Error', code].filter(Boolean).join(' ');
}

function identifierOf(value: unknown): string | undefined {
  const text = typeof value === 'number' ? String(value) : value;
  return typeof text === 'string' && IDENTIFIER.test(text) ? text : undefined;
}
