import { timestamp, objectOf, optional, text, nonNegativeInteger } from '../util/json-fields.ts';
import { LAST_TERM_ANNOTATION, type Lease } from './lease.ts';

/**
 * Why a term ended. `asked`: the leader was asked to resign. `stopped`: its process shut down gracefully. `ended`: a
 * supervisor or the operator saw that its process had exited. `forced`: an administrator released the Lease. `silent`:
 * it did not renew, and another candidate took over. Later versions may add values.
 */
export type TermEnding =
  'resigned' | 'asked' | 'unhealthy' | 'stopped' | 'ended' | 'forced' | 'silent';

/** The previous term, or the last one if there is no leader. Times are Unix time in ms, by the writers' clocks. */
export interface LastTerm {
  readonly leader: string;
  readonly since: number | undefined;
  readonly ended: number;
  readonly reason: string;
}

export function lastTermAnnotation(
  { spec }: Lease,
  ended: string,
  reason: TermEnding,
): Record<string, string> {
  const { holderIdentity: leader, acquireTime: since, leaseTransitions: term } = spec ?? {};
  const note = { v: 1, term: term ?? 0, leader, since, ended, reason };
  return { [LAST_TERM_ANNOTATION]: JSON.stringify(note) };
}

/** Returns undefined if the annotation is missing or describes an older term, as other libraries do not update it. */
export function lastTerm({ metadata, spec }: Lease): LastTerm | undefined {
  const changes = spec?.leaseTransitions ?? 0;
  const term = spec?.holderIdentity ? changes - 1 : changes;
  try {
    const note = objectOf(JSON.parse(metadata.annotations?.[LAST_TERM_ANNOTATION] ?? 'null'));
    if (note.v !== 1 || nonNegativeInteger(note.term) !== term) return undefined;
    return {
      leader: text(note.leader),
      since: optional(note.since, timestamp),
      ended: timestamp(note.ended),
      reason: text(note.reason),
    };
  } catch {
    return undefined;
  }
}
