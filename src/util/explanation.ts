import { LeaseholdError, type LeaseholdErrorCode } from './errors.ts';

/** The parts of an error's message. A command keeps the cause, and replaces a remedy that is meant for programmers. */
export interface Explanation {
  readonly cause: string;
  readonly remedy?: string | undefined;
  /** For `PERMITS_DISAGREE`: how many permits the other process states. Undefined if it uses a plain lock. */
  readonly statedPermits?: number | undefined;
}

/** Kept beside the errors, so that the public class and its printed form stay the same. */
const explanations = new WeakMap<Error, Explanation>();

export function explainedError(
  code: LeaseholdErrorCode,
  explanation: Explanation,
  separator = '; ',
): LeaseholdError {
  const { cause, remedy } = explanation;
  const error = new LeaseholdError(code, remedy === undefined ? cause : cause + separator + remedy);
  explanations.set(error, explanation);
  return error;
}

/** Returns undefined unless {@link explainedError} has created the error. */
export function explanationOf(error: Error): Explanation | undefined {
  return explanations.get(error);
}
