/** An override of a semaphore's number of permits. The override is stored in the semaphore's Lease. */
export interface PermitsOverride {
  readonly limit: number;
  /**
   * The number of permits that the programs are configured with. A resize applies only to programs that use this
   * number, but a pause applies to all.
   */
  readonly stated: number;
}

const MAX_PERMITS = 1_000_000;

export function formatResizing({ limit, stated }: PermitsOverride): string {
  return `limit=${limit} stated=${stated}`;
}

/** Returns undefined if the text is malformed. */
export function parseResizing(text: string): PermitsOverride | undefined {
  const [, limit, stated] = /^limit=([0-9]{1,7}) stated=([1-9][0-9]{0,6})$/.exec(text) ?? [];
  if (limit === undefined || stated === undefined) return undefined;
  const resized = { limit: Number(limit), stated: Number(stated) };
  return Math.max(resized.limit, resized.stated) <= MAX_PERMITS ? resized : undefined;
}

/** Whether the override pauses the lock. A lock of any mode can be paused. */
export function isLockPaused(resized: PermitsOverride | undefined): boolean {
  return resized?.limit === 0;
}

/** Whether the value is a valid number of permits for a semaphore or one of its holders. */
export function isPermits(value: number | undefined): value is number {
  return Number.isSafeInteger(value) && Number(value) >= 1 && Number(value) <= MAX_PERMITS;
}

/**
 * Whether `leasehold resize` accepts this number of permits. That command also accepts 0, which applications cannot
 * configure.
 */
export function isLimit(value: number): boolean {
  return value === 0 || isPermits(value);
}

export function isSameResizing(
  a: PermitsOverride | undefined,
  b: PermitsOverride | undefined,
): boolean {
  return a?.limit === b?.limit && a?.stated === b?.stated;
}
