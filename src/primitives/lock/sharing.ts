import type { Mode } from '../../protocol/mode.ts';
import type { HolderEntry } from './holder-entry.ts';

/**
 * The rules by which several callers in one process share a holder entry (the process's annotation in the lock's
 * Lease). Sharing an existing entry needs no API request.
 */
export interface Sharing {
  /**
   * Whether another caller may hold the lock through this entry. `isNew` is true if the caller was already waiting when
   * the entry was granted.
   */
  mayJoin(entry: HolderEntry, isNew: boolean): boolean;
  /** Whether the process may request a second holder entry for this lock while it still has the first. */
  readonly mayAcquireMore: boolean;
}

export const SHARING: Readonly<Record<Mode, Sharing>> = {
  /** Callers take turns: only one uses the entry at a time. */
  exclusive: {
    mayJoin: (entry) => entry.holds.size === 0 && entry.mayBeHandedOver,
    mayAcquireMore: false,
  },
  /**
   * All readers that were waiting share the new holder entry. Later readers share it only while no other process waits,
   * so that writers do not starve.
   */
  shared: {
    mayJoin: (entry, isNew) => isNew || entry.isOpenToReaders,
    mayAcquireMore: true,
  },
  /** An entry holds the permits of one caller at a time. Only that caller's release passes it on. */
  permit: { mayJoin: () => false, mayAcquireMore: true },
};
