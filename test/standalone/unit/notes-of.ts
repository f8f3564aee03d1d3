import { LAST_TERM_ANNOTATION, type Lease } from '../../../src/protocol/lease.ts';

/** Returns the annotations of an election Lease, without the annotation that records how the previous term ended. */
export function electionAnnotations({ metadata }: Lease): Record<string, string> {
  const notes = Object.entries(metadata.annotations ?? {});
  return Object.fromEntries(notes.filter(([key]) => key !== LAST_TERM_ANNOTATION));
}
