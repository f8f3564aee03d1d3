import {
  LAST_TERM_ANNOTATION,
  TIMING_ANNOTATION,
  type Lease,
} from '../../../src/protocol/lease.ts';

/** Returns the annotations of an election Lease. Omits those about the previous term and about a long TTL. */
export function electionAnnotations({ metadata }: Lease): Record<string, string> {
  const notes = Object.entries(metadata.annotations ?? {});
  return Object.fromEntries(
    notes.filter(([key]) => key !== LAST_TERM_ANNOTATION && key !== TIMING_ANNOTATION),
  );
}
