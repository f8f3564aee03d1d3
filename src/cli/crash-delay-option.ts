import { Option } from 'commander';
import { parseCrashDelay } from '../protocol/crash-delay.ts';

export interface CrashDelayFlags {
  readonly crashDelay: string;
}

export function crashDelayOption(): Option {
  return new Option(
    '--crash-delay <duration>',
    'after a crash, how long the next holder waits for requests in flight: 0s to 3s, and at most a fifth of the TTL; use 0s only if the work checks its fencing token',
  ).default('3s');
}

/**
 * Returns the flag in milliseconds, or undefined for the default.
 *
 * @throws LeaseholdError `INVALID_ARGUMENT`
 */
export function chosenCrashDelay({ crashDelay }: CrashDelayFlags): number | undefined {
  return parseCrashDelay(crashDelay, '--crash-delay');
}
