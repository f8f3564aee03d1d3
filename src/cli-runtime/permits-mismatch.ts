import type { LeaseholdError } from '../util/errors.ts';
import { explanationOf } from '../util/explanation.ts';
import { Failure } from './exit-code-of.ts';
import { EXIT_OF_ERROR } from './exit-codes.ts';
import { cmd } from './output/command-line.ts';

/**
 * Replaces the remedy of `PERMITS_DISAGREE` with one for the command line, which cannot take several permits.
 *
 * @param permits - the value of `--permits`
 */
export function permitsFailure(
  error: LeaseholdError,
  lock: string,
  permits: number | undefined,
  { namespace }: { readonly namespace: string },
): Error {
  const { cause, statedPermits } = explanationOf(error) ?? {};
  const stated = statedPermits?.toString();
  if (cause === undefined) return error;
  const fail = (remedy: string): Failure =>
    new Failure(EXIT_OF_ERROR[error.code], `${cause}: ${remedy}`);
  if (stated === undefined) return fail('remove --permits to wait for the whole lock');
  if (permits === undefined) {
    return fail(
      `pass --permits ${stated} to run beside its other holders. To run alone, repeat this command when nobody uses the semaphore`,
    );
  }
  const resize = cmd`leasehold resize ${lock} --permits ${String(permits)} --stated ${stated} -n ${namespace}`;
  return fail(
    `pass --permits ${stated}. To change the limit for all its users instead, first run: ${resize}`,
  );
}
