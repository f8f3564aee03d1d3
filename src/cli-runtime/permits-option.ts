import { InvalidArgumentError } from 'commander';
import type { ExitCodeHelp } from './exit-codes.ts';
import { isPermits } from '../protocol/permits.ts';

export const PERMITS_EXIT_CODE: ExitCodeHelp = [
  '70',
  'a holder has a limit above --permits, only one side uses permits, the API server has sent an unexpected response, or leasehold itself failed',
];

/** Parses the value of `--permits`. */
export function permitsOf(text: string): number {
  if (/^\d+$/.test(text) && isPermits(Number(text))) return Number(text);
  throw new InvalidArgumentError('Use a whole number from 1 to 1000000.');
}
