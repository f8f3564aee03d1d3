import type { Leasehold } from '../../client/leasehold.ts';

/** What became of one try. There is one client, so `membershipSize` and `quorumSize` are 1. */
export interface ExecutionStats {
  readonly membershipSize: number;
  readonly quorumSize: number;
  readonly votesFor: Set<Leasehold>;
  /** With the error of the client: a {@link ResourceLockedError} or a {@link LeaseholdError}. */
  readonly votesAgainst: Map<Leasehold, Error>;
}

/** The answer of a client. Nothing returns it: it is here for programs that name the type. */
export type ClientExecutionResult =
  | { client: Leasehold; vote: 'for'; value: number }
  | { client: Leasehold; vote: 'against'; error: Error };

/** A lock is held by somebody else, or not by the caller any more. */
export class ResourceLockedError extends Error {
  override name = 'ResourceLockedError';
}

/** A lock could not be acquired, extended or released. `cause` says why. */
export class ExecutionError extends Error {
  override name = 'ExecutionError';
  readonly attempts: readonly Promise<ExecutionStats>[];

  constructor(
    message: string,
    attempts: readonly Promise<ExecutionStats>[],
    options?: { cause?: unknown },
  ) {
    super(message, options);
    this.attempts = attempts;
  }
}
