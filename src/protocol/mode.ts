import { FORMAT_VERSION, type Entry } from './entry.ts';
import { isLockPaused, type PermitsOverride } from './permits.ts';
import { podOfEntry, statedPermits } from './pod-lock/entry.ts';

/** How an entry holds a lock. Unknown modes count as exclusive. */
export type Mode = 'exclusive' | 'shared' | 'permit';

/** Whether an entry may hold the lock together with these holders. */
export function mayHoldBeside(
  holders: readonly Entry[],
  entry: Entry,
  resized: PermitsOverride | undefined,
): boolean {
  if (entry.version > FORMAT_VERSION) return false;
  if (isPausedFor(entry, resized)) return false;
  const isAlike = (other: Entry): boolean =>
    other.version <= FORMAT_VERSION &&
    other.mode === entry.mode &&
    hasSameLimit(other, entry, resized);
  if (entry.mode === 'shared') return holders.every(isAlike);
  if (entry.mode !== 'permit') return holders.length === 0;
  if (exceedsOwnLimit([...holders, entry], resized)) return false;
  return holders.every(isAlike) && weightOf([...holders, entry]) <= limitOf(entry, resized);
}

/** A resize applies to one stated number. So a Pod whose `of` was lowered may allow fewer holders than its `of` does. */
function exceedsOwnLimit(entries: readonly Entry[], resized: PermitsOverride | undefined): boolean {
  if (!resized) return false;
  const weight = weightOf(entries);
  return entries.some(
    (one) => podOfEntry(one) && weight > limitOf({ of: statedPermits(one) }, resized),
  );
}

/**
 * Whether a pause keeps this entry from getting the lock. Only a process that states another number of permits is
 * exempt, so that a drained semaphore can be replaced by a rollout with a new number.
 */
export function isPausedFor(entry: Entry, resized: PermitsOverride | undefined): boolean {
  if (!isLockPaused(resized)) return false;
  return entry.mode !== 'permit' || entry.of === resized?.stated || podOfEntry(entry) !== undefined;
}

/**
 * Whether the caller's settings conflict with an existing entry of the lock. They conflict if only one side uses the
 * lock as a semaphore, or if their limits differ.
 */
export function contradicts(
  wanted: { readonly mode: Mode; readonly of?: number | undefined },
  entry: Entry,
  resized: PermitsOverride | undefined,
): boolean {
  if (entry.version > FORMAT_VERSION) return false;
  if (wanted.mode !== 'permit' && entry.mode !== 'permit') return false;
  return entry.mode !== wanted.mode || !hasSameLimit(entry, { of: wanted.of }, resized);
}

/** After a resize, the old and the new number of permits mean the same limit, so a rollout can mix them. */
export function hasSameLimit(
  a: Pick<Entry, 'of'>,
  b: Pick<Entry, 'of'>,
  resized: PermitsOverride | undefined,
): boolean {
  return limitOf(a, resized) === limitOf(b, resized);
}

/** The effective number of permits for this entry, taking a resize into account. */
export function limitOf({ of }: Pick<Entry, 'of'>, resized: PermitsOverride | undefined): number {
  return resized && resized.stated === of ? resized.limit : (of ?? 0);
}

export function weightOf(entries: readonly Entry[]): number {
  return entries.reduce((sum, { weight }) => sum + weight, 0);
}
