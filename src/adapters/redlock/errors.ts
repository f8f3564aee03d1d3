import type { Leasehold } from '../../client/leasehold.ts';

/**
 * The result of one attempt, in redlock's format. The adapter has one client instead of several Redis nodes, so
 * `membershipSize` and `quorumSize` are 1.
 */
export interface ExecutionStats {
  readonly membershipSize: number;
  readonly quorumSize: number;
  readonly votesFor: Set<Leasehold>;
  /** Maps the client to its error: a {@link ResourceLockedError} or a {@link LeaseholdError}. */
  readonly votesAgainst: Map<Leasehold, Error>;
}

/**
 * Redlock's type for the response of one Redis client. The adapter never returns a value of this type. The type is
 * exported so that existing imports compile.
 */
export type ClientExecutionResult =
  | { client: Leasehold; vote: 'for'; value: number }
  | { client: Leasehold; vote: 'against'; error: Error };

/** The lock is held by another process, or is no longer held by the caller. */
export class ResourceLockedError extends Error {
  override name = 'ResourceLockedError';
}

/** A lock could not be acquired, extended or released. `cause` has the reason. */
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
