import type { Entry } from './entry.ts';
import { unlessThrown } from '../util/errors.ts';
import { parsePairs } from '../util/pairs.ts';

/** A process with a `priority` that is the leader or campaigns for leadership. */
export interface Candidate {
  /** The candidate's `holderIdentity` while it leads. */
  readonly identity: string;
  readonly priority: number;
}

/**
 * The name of the lock that lists the candidates of an election. Candidates hold it in shared mode, so a dead candidate
 * is removed like any dead holder.
 */
export function candidatesOf(lease: string): string {
  return `candidates of ${lease}`;
}

/**
 * Removes the random suffix from a candidate's identity, which by default leaves the name of its Pod. Returns other
 * identities unchanged.
 */
export function processNameOf(identity: string): string {
  return identity.replace(/(?<=.)_[0-9a-f]{8}$/s, '');
}

export function candidateFields({ identity, priority }: Candidate): string {
  return `candidate=${encodeURIComponent(identity.toWellFormed())} priority=${priority}`;
}

export function candidateOf({ text }: Entry): Candidate | undefined {
  const fields = parsePairs(text);
  const identity = unlessThrown(() => decodeURIComponent(fields?.get('candidate') ?? ''));
  const priority = parsePriority(fields?.get('priority'));
  return identity && priority !== undefined ? { identity, priority } : undefined;
}

export function parsePriority(text = ''): number | undefined {
  return /^-?[0-9]{1,7}$/.test(text) ? Number(text) : undefined;
}

/** For sorting: the highest priority first. */
export function byPriority(a: Candidate, b: Candidate): number {
  return b.priority - a.priority || (a.identity < b.identity ? -1 : 1);
}
