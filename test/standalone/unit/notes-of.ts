import { LAST_TERM_ANNOTATION, type Lease } from '../../../src/protocol/lease.ts';

/** The annotations of an election, except the one for the last term. */
export function notesOf({ metadata }: Lease): Record<string, string> {
  const notes = Object.entries(metadata.annotations ?? {});
  return Object.fromEntries(notes.filter(([key]) => key !== LAST_TERM_ANNOTATION));
}
