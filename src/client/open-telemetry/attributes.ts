import type { Attributes } from '@opentelemetry/api';
import type { RunEndEvent } from '../../util/instruments.ts';

/** Only spans have the name of a lock. It often contains an id, and each value would be a time series. */
export function serverAttributes(server: string | undefined): Attributes {
  return server === undefined ? {} : { 'leasehold.server': server };
}

/** The outcome alone does not show a failure, because a `stopped` run may be complete, or be retried. */
export function outcomeAttributes({ type, outcome }: RunEndEvent): Attributes {
  return { 'leasehold.outcome': outcome, ...(type === 'run-failed' && { 'error.type': outcome }) };
}
