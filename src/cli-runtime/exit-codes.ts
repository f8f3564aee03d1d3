import { constants } from 'node:os';
import type { LeaseholdErrorCode } from '../util/errors.ts';
import { wrapped } from './output/wrapped.ts';

/**
 * leasehold's own exit codes, as opposed to the forwarded exit code of a child command. The codes follow sysexits.h
 * where possible. Codes from 79 on are specific to leasehold.
 */
export const EXIT = {
  /** `leasehold doctor` has found an error. */
  unhealthy: 1,
  usage: 64,
  /** There is no lock, election or session with this name. */
  noSuchName: 66,
  unreachable: 69,
  internal: 70,
  system: 71,
  unusable: 73,
  file: 74,
  taken: 75,
  timeout: 76,
  forbidden: 77,
  configuration: 78,
  lost: 79,
  /** Nothing was changed, because the user did not confirm. */
  declined: 80,
  /** Nothing was changed, because the state differs from what was shown to the user. */
  unchanged: 81,
  notExecutable: 126,
  notFound: 127,
} as const;

export const EXIT_OF_ERROR: Readonly<Record<LeaseholdErrorCode, number>> = {
  INVALID_ARGUMENT: EXIT.usage,
  UNSAFE_CONFIGURATION: EXIT.usage,
  CONFIGURATION: EXIT.configuration,
  API_UNREACHABLE: EXIT.unreachable,
  API_ERROR: EXIT.internal,
  UNAUTHORIZED: EXIT.forbidden,
  FORBIDDEN: EXIT.forbidden,
  NAMESPACE_NOT_FOUND: EXIT.unusable,
  NAMESPACE_TERMINATING: EXIT.unusable,
  TIMEOUT: EXIT.timeout,
  ABORTED: EXIT.internal,
  REENTRANT: EXIT.internal,
  DEADLOCK: EXIT.internal,
  PERMITS_DISAGREE: EXIT.internal,
  STATE_DISAGREES: EXIT.internal,
  BROKEN: EXIT.internal,
  UNKNOWN_OUTCOME: EXIT.internal,
  LOST: EXIT.lost,
  EXPIRED: EXIT.lost,
  CLOSED: EXIT.internal,
  FOREIGN_LEASE: EXIT.unusable,
  UNREADABLE_RECORD: EXIT.unusable,
  SERVER_UNREACHABLE: EXIT.unreachable,
  SERVER_LIMIT: EXIT.internal,
};

/** The exit code that a shell reports for a process that was killed by this signal. */
export function exitCodeOfSignal(signal: NodeJS.Signals): number {
  return 128 + constants.signals[signal];
}

/** The exit codes of a process that a signal has ended without a chance to finish its requests. */
export const CRASH_EXIT_CODES: ReadonlySet<number> = new Set(
  (
    ['SIGABRT', 'SIGBUS', 'SIGFPE', 'SIGILL', 'SIGKILL', 'SIGSEGV', 'SIGSYS', 'SIGTRAP'] as const
  ).map(exitCodeOfSignal),
);

const COLUMNS = 80;
const INDENT = 9;

export type ExitCodeHelp = readonly [code: string, meaning: string];

const COMMON: readonly ExitCodeHelp[] = [
  ['64', 'wrong usage'],
  ['69', 'the API server cannot be reached'],
  ['70', 'unexpected response from the API server, or leasehold itself failed'],
  ['77', 'not permitted, or not authenticated'],
  ['78', 'the kubeconfig is missing or wrong'],
];

const CHILD_COMMAND_CODES: readonly ExitCodeHelp[] = [
  ['73', 'the Lease or the namespace cannot be used: it belongs to another program, or is missing'],
  ['126', 'the command was found, but cannot be executed'],
  ['127', 'the command was not found'],
  ['128+n', 'signal n ended the command, or ended leasehold while it was waiting'],
];

/** Formats the exit code section of `--help`, for CLI commands that run a child command. */
export function exitCodesHelp(own: readonly ExitCodeHelp[]): string {
  return section("the command's own, or", [...COMMON, ...CHILD_COMMAND_CODES, ...own]);
}

export function plainExitCodesHelp(own: readonly ExitCodeHelp[]): string {
  return section('0, or', [...COMMON, ...own]);
}

/** A later meaning of a code replaces an earlier one. */
function section(first: string, meanings: readonly ExitCodeHelp[]): string {
  const sorted = [...new Map(meanings)].sort(([a], [b]) => Number.parseInt(a) - Number.parseInt(b));
  const lines = sorted.flatMap(([code, meaning]) =>
    wrapped(meaning, COLUMNS - INDENT).map(
      (line, index) => (index === 0 ? `  ${code}` : '').padEnd(INDENT) + line,
    ),
  );
  return [`Exit code: ${first}`, ...lines].join('\n');
}
