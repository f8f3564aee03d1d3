import type { LockingPod } from '../../../protocol/pod-lock/locking-pod.ts';
import { LOCK_FINALIZER } from '../../../protocol/pod-lock/request.ts';
import type { Context } from '../../context.ts';
import { WorkQueue } from '../../work-queue.ts';
import { removeFinalizer } from './pod-api.ts';

/** Removes {@link LOCK_FINALIZER} from a Pod that has ended, or has left its lock. */
export class PodFinalizers {
  readonly #context: Context;
  readonly #removals: WorkQueue<LockingPod>;

  constructor(context: Context) {
    this.#context = context;
    this.#removals = new WorkQueue(context, {
      controller: 'pod-finalizers',
      keyOf: ({ uid }) => uid,
      namespaceOf: ({ namespace }) => namespace,
      maxRetries: Infinity,
    });
  }

  async run(signal: AbortSignal): Promise<void> {
    const { lockingPods, lockStore } = this.#context;
    const onPod = (pod: LockingPod | undefined): void => {
      if (hasFinalizer(pod) && pod.end !== undefined) this.#removals.add(pod);
    };
    for (const pod of lockingPods.all()) onPod(pod);
    lockingPods.subscribe((_, after) => onPod(after), signal);
    // Only an observed release counts. A Pod that the cache has never shown as a holder may have just become one.
    lockStore.subscribe((before) => {
      for (const holder of before?.holders ?? []) {
        const pod = lockingPods.get(holder.pod?.uid ?? '');
        if (!hasFinalizer(pod) || pod.isGated) continue;
        if (lockStore.locksOfPod(pod.uid).length === 0) this.#removals.add(pod);
      }
    }, signal);
    await this.#removals.run(signal, async (pods) => {
      for (const pod of pods) this.#removals.done(pod, await this.#remove(pod.uid));
    });
  }

  /** @returns false if the removal must be retried */
  async #remove(uid: string): Promise<boolean> {
    const { lockingPods, requests, report } = this.#context;
    const pod = lockingPods.get(uid);
    if (!hasFinalizer(pod)) return true;
    try {
      return (await removeFinalizer(requests, pod)) !== undefined;
    } catch (error) {
      report({ type: 'failed', what: `remove the finalizer ${LOCK_FINALIZER}`, error, pod });
      return false;
    }
  }
}

function hasFinalizer(pod: LockingPod | undefined): pod is LockingPod {
  return pod?.finalizers.includes(LOCK_FINALIZER) ?? false;
}
