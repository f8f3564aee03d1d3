import { unlessThrown } from '../util/errors.ts';
import { objectOf, optional, text, timestamp } from '../util/json-fields.ts';
import { formatResizing, isLockPaused, parseResizing, type PermitsOverride } from './permits.ts';

/**
 * The details of a lock's pause. They have their own annotation, because older versions would ignore a pause whose
 * permits annotation has further fields.
 */
export interface LockPause {
  /** Unix time in ms. */
  readonly since: number;
  readonly by: string | undefined;
  /** The resize that the pause has replaced, and that a resumption restores. */
  readonly replaced: PermitsOverride | undefined;
}

export function formatLockPause({ since, by, replaced }: LockPause): string {
  const permits = replaced && formatResizing(replaced);
  return JSON.stringify({ v: 1, since: new Date(since).toISOString(), by, replaced: permits });
}

/** Returns undefined if the text is malformed. */
export function parseLockPause(written: string): LockPause | undefined {
  return unlessThrown(() => {
    const fields = objectOf(JSON.parse(written));
    if (fields.v !== 1) return undefined;
    const replaced = parseResizing(optional(fields.replaced, text) ?? '');
    return {
      since: timestamp(fields.since),
      by: optional(fields.by, text),
      replaced: isLockPaused(replaced) ? undefined : replaced,
    };
  });
}
