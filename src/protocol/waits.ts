import { WAITS_ANNOTATION, type Lease } from './lease.ts';

/**
 * Describes a caller that waits for one lock while it holds other locks.
 *
 * - `inside`: the wait started in the `run()` callback of the held locks. Those locks may be released during the wait.
 * - `awaited`: the caller keeps the held locks until the wait ends.
 * - `yields`: like `awaited`, but the wait may be aborted to resolve a deadlock.
 */
export type WaitKind = 'inside' | 'awaited' | 'yields';

/**
 * Describes a caller that waits for a lock while holding other locks. The process publishes this on its session Lease
 * for deadlock detection.
 */
export interface Wait {
  /** Identifies the wait within its session. Numbers are never reused. */
  readonly number: number;
  readonly kind: WaitKind;
  readonly namespace: string;
  readonly lock: string;
  /**
   * The id of the attempt (lock acquisition) that the caller waits for. The attempt belongs to the same process. It is
   * either in the lock's queue, or holds the lock for another caller.
   */
  readonly behind: string;
  readonly keeps: readonly string[];
}

const KINDS: readonly WaitKind[] = ['inside', 'awaited', 'yields'];
const WAIT = /^([1-9][0-9]{0,14}):([a-z]+):([^/:]+)\/([^/:]+):([^:,]+):([^:,]+(?:,[^:,]+)*)$/;
/**
 * The maximum length of the annotation `leasehold.dev/waits`. The limit is small because every session renewal sends
 * the annotation.
 */
const MAX_LENGTH = 8_192;

/** Serializes waits for the session's annotation. Waits that exceed the length limit are omitted. */
export function formatWaits(waits: Iterable<Wait>): string {
  let text = '';
  for (const { number, kind, namespace, lock, behind, keeps } of waits) {
    const one = `${number}:${kind}:${namespace}/${lock}:${behind}:${keeps.join(',')}`;
    if (text.length + one.length >= MAX_LENGTH) continue;
    text = text === '' ? one : `${text} ${one}`;
  }
  return text;
}

/** Parses the session's annotation `leasehold.dev/waits`. Malformed items are omitted. */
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
