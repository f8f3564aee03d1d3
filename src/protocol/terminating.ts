import type { Lease } from './lease.ts';

/**
 * Whether the Lease was deleted, and only finalizers keep it. It can vanish at any moment, and anybody can then create
 * it again. So no hold, term or run may begin on it.
 */
export function isTerminating({ metadata }: Lease): boolean {
  return Boolean(metadata.deletionTimestamp);
}

/** Explains the wait for a lock, election or job whose Lease is terminating. */
export function terminatingText({ metadata: { finalizers = [] } }: Lease): string {
  return `its Lease is being deleted, and waits for the removal of its finalizers (${finalizers.join(', ')})`;
}
