import { WAITS_ANNOTATION, type Lease } from './lease.ts';

/**
 * What is known about the holds that a caller keeps while it waits. `inside`: the wait was called
 * inside their `run`, which may end before the wait. `awaited`: they are kept until the wait ends.
 * `yields`: the same, and the wait ends if it is part of a deadlock.
 */
export type WaitKind = 'inside' | 'awaited' | 'yields';

/** A wait by a caller that holds other locks, as published on its session. */
export interface Wait {
  /** Identifies the wait within its session. Numbers are never reused. */
  readonly number: number;
  readonly kind: WaitKind;
  readonly namespace: string;
  readonly lock: string;
  /** The attempt of the same process that has to finish first: in the queue, or holding for another caller. */
  readonly behind: string;
  readonly keeps: readonly string[];
}

const KINDS: readonly WaitKind[] = ['inside', 'awaited', 'yields'];
const WAIT = /^([1-9][0-9]{0,14}):([a-z]+):([^/:]+)\/([^/:]+):([^:,]+):([^:,]+(?:,[^:,]+)*)$/;
/** The annotation is part of every renewal, so it has to be small. */
const MAX_LENGTH = 8_192;

/** The value of the annotation, with as many waits as fit. Empty if there are none. */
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
