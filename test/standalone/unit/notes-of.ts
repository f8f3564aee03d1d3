import { LAST_TERM_ANNOTATION, type Lease } from '../../../src/protocol/lease.ts';

/** Returns the annotations of an election Lease. Omits the annotation about the end of the previous term. */
export function electionAnnotations({ metadata }: Lease): Record<string, string> {
  const notes = Object.entries(metadata.annotations ?? {});
  return Object.fromEntries(notes.filter(([key]) => key !== LAST_TERM_ANNOTATION));
}
