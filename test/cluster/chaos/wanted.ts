/** A lock or semaphore that a call may request. */
export type Wanted =
  | { readonly kind: 'lock' | 'read-write lock'; readonly name: string }
  | { readonly kind: 'semaphore'; readonly name: string; readonly permits: number };

/** The name of the only read-write lock. The statistics count each exclusive use of this lock as a write. */
export const READ_WRITE_LOCK = 'catalogue';

/**
 * The locks that workers request, each with its relative probability. There is one highly contended lock, several less
 * contended ones, a read-write lock and a semaphore. One lock name is deliberately not a valid Lease name.
 */
export const WANTED: readonly (readonly [Wanted, number])[] = [
  [{ kind: 'lock', name: 'hot' }, 6],
  [{ kind: 'lock', name: 'warm' }, 4],
  [{ kind: 'lock', name: 'Invoices of März' }, 3],
  [{ kind: 'lock', name: 'cool' }, 2],
  [{ kind: 'lock', name: 'cold' }, 1],
  [{ kind: 'read-write lock', name: READ_WRITE_LOCK }, 5],
  [{ kind: 'semaphore', name: 'gpus', permits: 4 }, 4],
];
