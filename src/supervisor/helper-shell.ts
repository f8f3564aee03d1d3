import { argumentsOf } from './procfs.ts';

/** The `$0` of the shell that runs a command in the terminal, by which other leasehold processes recognize it. */
export const HELPER_NAME = 'leasehold-terminal';

export function isHelperShell(id: number): boolean {
  return argumentsOf(id)[3] === HELPER_NAME;
}
