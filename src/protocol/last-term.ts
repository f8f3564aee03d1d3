import { timestamp, objectOf, optional, text, nonNegativeInteger } from '../util/json-fields.ts';
import { storedCrashDelay } from './crash-delay.ts';
import { LAST_TERM_ANNOTATION, type Lease } from './lease.ts';

/**
 * Why a leader's term ended. Later versions may add values.
 *
 * - `resigned`: the leader resigned.
 * - `asked`: the leader was asked to resign.
 * - `unhealthy`: the leader's health check failed.
 * - `stopped`: the leader ended its candidacy, for example in a graceful shutdown.
 * - `ended`: a supervisor or the operator saw that the process had exited.
 * - `forced`: an administrator released the Lease.
 * - `silent`: the leader stopped renewing, and another candidate took over.
 */
export type TermEnding =
  'resigned' | 'asked' | 'unhealthy' | 'stopped' | 'ended' | 'forced' | 'silent';

/** The most recently finished term of an election. Times are Unix time in ms, by the writer's clock. */
export interface LastTerm {
  readonly leader: string;
  readonly since: number | undefined;
  readonly ended: number;
  readonly reason: string;
}

/** @param delayMs - the rest of the crash delay, for which the successor must wait */
export function lastTermAnnotation(
  { spec }: Lease,
  ended: string,
  reason: TermEnding,
  delayMs = 0,
): Record<string, string> {
  const { holderIdentity: leader, acquireTime: since, leaseTransitions: term } = spec ?? {};
  const note = {
    v: 1,
    term: term ?? 0,
    leader,
    since,
    ended,
    reason,
    ...(delayMs > 0 && { delayMs }),
  };
  return { [LAST_TERM_ANNOTATION]: JSON.stringify(note) };
}

/**
 * Reads the most recently finished term from the Lease's annotation. Returns undefined if the annotation is missing or
 * outdated. Other leader election libraries do not update the annotation, so it may describe an older term.
 */
export function lastTerm(lease: Lease): LastTerm | undefined {
  return parseLastTerm(lease)?.last;
}

/** How long a candidate must wait before it takes a free Lease, because requests of the last leader may still run. */
export function delayAfterTerm(lease: Lease): number {
  return parseLastTerm(lease)?.delayMs ?? 0;
}

function parseLastTerm({ metadata, spec }: Lease): { last: LastTerm; delayMs: number } | undefined {
  const changes = spec?.leaseTransitions ?? 0;
  const term = spec?.holderIdentity ? changes - 1 : changes;
  try {
    const note = objectOf(JSON.parse(metadata.annotations?.[LAST_TERM_ANNOTATION] ?? 'null'));
    if (note.v !== 1 || nonNegativeInteger(note.term) !== term) return undefined;
    const last = {
      leader: text(note.leader),
      since: optional(note.since, timestamp),
      ended: timestamp(note.ended),
      reason: text(note.reason),
    };
    return { last, delayMs: storedCrashDelay(note.delayMs) };
  } catch {
    return undefined;
  }
}
