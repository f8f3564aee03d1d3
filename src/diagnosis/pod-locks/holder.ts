import type { Entry } from '../../protocol/entry.ts';
import type { EntryPod } from '../../protocol/pod-lock/entry.ts';
import type { LockingPod } from '../../protocol/pod-lock/locking-pod.ts';
import { podText } from '../../protocol/pod-lock/pod-text.ts';
import type { PodLockState } from '../../protocol/pod-lock/states.ts';

/** A Pod that holds a lock. `options` are those of its entry, which an edit of the Pod does not change. */
export interface Holder {
  readonly lock: PodLockState;
  readonly entry: Entry;
  readonly options: EntryPod;
  readonly pod: LockingPod;
}

export function holdsText({ lock, options }: Pick<Holder, 'lock' | 'options'>): string {
  return `${podText(options, lock.namespace)} holds lock ${lock.name}`;
}

/** Whether any Pod or process waits for the lock. */
export function isAwaited({ waiting, record }: PodLockState): boolean {
  return waiting.length > 0 || (record?.queue.length ?? 0) > 0;
}
