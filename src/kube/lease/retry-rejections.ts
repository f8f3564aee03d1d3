import { isAborted } from '../../util/abort.ts';
import { ExponentialBackoff } from '../../util/backoff.ts';
import { pause } from '../../util/clock.ts';
import type { Deps } from '../../util/deps.ts';
import { mayPass } from '../status-error.ts';

/** Slower than the backoff of an outage: a rejection often lasts until a person changes a policy or a quota. */
const BACKOFF = { initialMs: 1_000, maxMs: 30_000 };
const REPORT_AGAIN_MS = 5 * 60_000;

/**
 * Runs one step of something that is meant to run for ever, such as a campaign. Repeats the step while it fails with
 * a rejection that may pass, and reports that as the event `api-trouble`. A single call does not use this function,
 * so that its caller gets the cause at once.
 *
 * @returns undefined if `signal` has aborted after a rejection
 * @throws any other error of `step`
 */
export async function retryRejections<T>(
  { clock, random, observe }: Deps,
  lease: string,
  signal: AbortSignal,
  step: () => Promise<T>,
): Promise<T | undefined> {
  const backoff = new ExponentialBackoff(BACKOFF, random);
  let reportAt = -Infinity;
  do {
    try {
      return await step();
    } catch (error) {
      if (!mayPass(error)) throw error;
      if (clock.now() >= reportAt) {
        reportAt = clock.now() + REPORT_AGAIN_MS;
        const message = `${error.message}; trying again`;
        observe({ type: 'api-trouble', lease, error: message, isRejection: true });
      }
      await pause(clock, backoff.next(), signal);
    }
  } while (!isAborted(signal));
  return undefined;
}
