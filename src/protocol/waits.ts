import { WAITS_ANNOTATION, type Lease } from './lease.ts';

/**
 * Describes a caller that waits for one lock while it holds other locks.
 *
 * - `inside`: the wait started in the `run()` callback of the held locks. They may be released before the wait ends.
 * - `awaited`: the caller keeps the held locks until the wait ends.
 * - `yields`: like `awaited`, but the wait may be aborted to resolve a deadlock.
 */
export type WaitKind = 'inside' | 'awaited' | 'yields';

/** A wait by a caller that holds other locks, as published on its session. */
export interface Wait {
  /** Identifies the wait within its session. Numbers are never reused. */
  readonly number: number;
  readonly kind: WaitKind;
  readonly namespace: string;
  readonly lock: string;
  /**
   * The id of the attempt that this wait depends on. That attempt belongs to the same process, and is either queued for
   * the lock or holds it for another caller.
   */
  readonly behind: string;
  readonly keeps: readonly string[];
}

const KINDS: readonly WaitKind[] = ['inside', 'awaited', 'yields'];
const WAIT = /^([1-9][0-9]{0,14}):([a-z]+):([^/:]+)\/([^/:]+):([^:,]+):([^:,]+(?:,[^:,]+)*)$/;
/** Maximum length of the waits annotation. Every session renewal sends the annotation, so it has to be small. */
const MAX_LENGTH = 8_192;

/** Serializes waits for the session's annotation. Waits that exceed the length limit are omitted. */
export function formatWaits(waits: Iterable<Wait>): string {
  let text = '';
  for (const { number, kind, namespace, lock, behind, keeps } of waits) {
    const one = `${String(number)}:${kind}:${namespace}/${lock}:${behind}:${keeps.join(',')}`;
    if (text.length + one.length >= MAX_LENGTH) continue;
    text = text === '' ? one : `${text} ${one}`;
  }
  return text;
}

/** The waits that a session announces. Unreadable ones are omitted. */
export function waitsOf(lease: Lease): readonly Wait[] {
  const words = (lease.metadata.annotations?.[WAITS_ANNOTATION] ?? '').split(' ');
  return words.flatMap((word) => {
    const [, number, kind, namespace, lock, behind, keeps] = WAIT.exec(word) ?? [];
    const known = KINDS.find((one) => one === kind);
    if (!known || !namespace || !lock || !behind || !keeps) return [];
    return [
      { number: Number(number), kind: known, namespace, lock, behind, keeps: keeps.split(',') },
    ];
  });
}
