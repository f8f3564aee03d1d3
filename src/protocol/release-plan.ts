import type { Entry } from './entry.ts';
import { frontLabelChanges } from './front-labels.ts';
import type { LockRecord } from './record.ts';
import { settle, type RecordChange, type RecordUpdate } from './settle.ts';

/**
 * After this many rejections, by conflicts or by the guard, a holder only removes its own entry. That patch needs no
 * resourceVersion, and the guard always allows it.
 */
export const MAX_REJECTIONS = 5;

/** The next write of a release. See docs/protocol/locks.md and docs/protocol/busy-locks.md. */
export type ReleasePlan = { readonly labels?: RecordUpdate['labels'] } & (
  | { readonly write: 'rejoin' | 'handover'; readonly settlement: RecordUpdate }
  | { readonly write: 'compare-and-swap'; readonly settlement: RecordChange }
  | { readonly write: 'remove-entry'; readonly settlement?: undefined }
);

export interface ReleaseState {
  readonly attemptId: string;
  readonly isReader: boolean;
  readonly isDead: (entry: Entry) => boolean;
  readonly mayLabel: boolean;
  /** Whether the write may also queue the next caller of this process. */
  readonly mayRejoin: boolean;
  readonly hasRejoinFailed: boolean;
  /** How many requests of this release the API server has rejected. */
  readonly rejections: number;
}

/** Chooses the write that takes an attempt out of the record: the cheapest one that has not been rejected. */
export function planRelease(record: LockRecord, state: ReleaseState): ReleasePlan {
  const { attemptId, rejections } = state;
  const settled = settle(record, state.isDead, attemptId);
  const holds = record.holders.some(({ id }) => id === attemptId);
  if (!holds || settled.action === 'none') return { write: 'remove-entry' };

  const labels =
    state.mayLabel && settled.action === 'write' ? frontLabelChanges(record, settled) : undefined;
  // A reader among others cannot grant the lock, and a patch does not conflict with their writes.
  const isAmongReaders = state.isReader && record.holders.length > 1;
  if (isAmongReaders || rejections >= MAX_REJECTIONS) return { write: 'remove-entry', labels };
  if (settled.action === 'delete') return { write: 'compare-and-swap', settlement: settled };

  const settlement = { ...settled, labels };
  if (state.mayRejoin && settled.granted.length > 0) return { write: 'rejoin', settlement, labels };
  // An older guard rejects the handover patch, but every version accepts a compare-and-swap.
  const isPatchRejected = rejections > (state.hasRejoinFailed ? 1 : 0);
  return { write: isPatchRejected ? 'compare-and-swap' : 'handover', settlement, labels };
}
