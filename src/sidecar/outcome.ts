import openapi from './openapi.json' with { type: 'json' };
import { invalid } from '../util/errors.ts';

/** How a client program's work has ended. The sidecar decides from it when the hold passes on. */
export type Outcome = 'done' | 'failed' | 'interrupted' | 'crashed' | 'abandoned';

/** The query parameters of a release. */
export interface OutcomeParams {
  readonly outcome?: Outcome;
  readonly error?: string;
}

export interface WorkEnd {
  readonly outcome: Outcome;
  /** Undefined if the work is done. A job stores it. */
  readonly failure: Error | undefined;
}

/**
 * Combines the header `Leasehold-Outcome` with the query. The header takes precedence, but cannot hide a failure.
 *
 * @throws LeaseholdError `INVALID_ARGUMENT`
 */
export function workEndOf(header: string | undefined, params: OutcomeParams): WorkEnd {
  const { enum: known, description } = openapi.components.schemas.WorkOutcome;
  if (header !== undefined && !known.includes(header))
    throw invalid(`Leasehold-Outcome is ${JSON.stringify(header)}: give ${description}`);
  const outcome = header && header !== 'done' ? (header as Outcome) : (params.outcome ?? 'done');
  if (outcome !== 'done') return { outcome, failure: reportedFailure(params.error) };
  if (params.error !== undefined) throw invalid('error needs outcome=failed');
  return { outcome, failure: undefined };
}

/** The log gets the whole text. A job stores it only if it has the form of an error's name. */
function reportedFailure(text: string | undefined): Error {
  if (text === undefined) return new Error('the program has reported a failure');
  return Object.assign(new Error(text), { name: text });
}
