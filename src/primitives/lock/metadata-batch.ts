import type { LeaseView } from '../../kube/lease/lease-view.ts';
import type { Outcome } from '../../kube/outcome.ts';
import type { PatchOperation } from '../../protocol/json-patch.ts';
import type { LockTarget } from './context.ts';
import { patchEntries, type SendPatch } from './own-entry.ts';

/**
 * Each process has a slot at the start of a cycle of the wall clock. The rest of the cycle is a gap for writers that no
 * holder can see, such as a try. Two cycles and a request stay within the documented lag of two seconds.
 */
export const CYCLE = { lengthMs: 900, slotsMs: 500 };
/** The statuses that a single entry can cause: a denial by the guard, and a failed test. */
const ENTRY_REJECTIONS: readonly (number | undefined)[] = [403, 422];

interface PendingPatch {
  readonly operations: readonly PatchOperation[];
  readonly result: PromiseWithResolvers<Outcome<unknown>>;
}

const batches = new WeakMap<LeaseView, MetadataBatch>();

/**
 * Lets all holds that this process has of one lock publish their metadata in one slot, by one request. The API server
 * rewrites the whole record for each patch, and again whenever two of them overlap.
 */
export class MetadataBatch {
  readonly #target: LockTarget;
  readonly #slotMs: number;
  readonly #waiters = new Set<() => void>();
  readonly #pending: PendingPatch[] = [];
  #cancelTimer: (() => void) | undefined;

  private constructor(target: LockTarget) {
    this.#target = target;
    this.#slotMs = Math.floor(target.context.deps.random() * CYCLE.slotsMs);
  }

  static of(target: LockTarget): MetadataBatch {
    const batch = batches.getOrInsertComputed(target.view, () => new MetadataBatch(target));
    return batch;
  }

  /** Resolves for all callers in the same tick, or as soon as `signal` aborts. */
  nextSlot(signal: AbortSignal): Promise<void> {
    if (signal.aborted) return Promise.resolve();
    if (this.#waiters.size === 0) this.#startTimer();
    return new Promise((resolve) => {
      const wake = (): void => {
        signal.removeEventListener('abort', wake);
        this.#waiters.delete(wake);
        if (this.#waiters.size === 0) this.#cancelTimer?.();
        resolve();
      };
      this.#waiters.add(wake);
      signal.addEventListener('abort', wake);
    });
  }

  /** Sends the patches of the same tick together. */
  readonly patch: SendPatch = (operations) => {
    const result = Promise.withResolvers<Outcome<unknown>>();
    if (this.#pending.length === 0)
      void Promise.resolve().then(() => this.#send(this.#pending.splice(0)));
    this.#pending.push({ operations, result });
    return result.promise;
  };

  #startTimer(): void {
    const { clock } = this.#target.context.deps;
    const sinceSlotMs = Math.floor(clock.wall() - this.#slotMs) % CYCLE.lengthMs;
    this.#cancelTimer = clock.schedule(CYCLE.lengthMs - sinceSlotMs, () => {
      for (const wake of this.#waiters) wake();
    });
  }

  async #send(patches: readonly PendingPatch[]): Promise<void> {
    try {
      const operations = patches.flatMap((patch) => patch.operations);
      const outcome = await patchEntries(this.#target, operations);
      if (patches.length > 1 && ENTRY_REJECTIONS.includes(outcome.status)) {
        // One entry fails the whole patch, as when it was released meanwhile. Bisect to publish the others.
        const half = Math.ceil(patches.length / 2);
        await Promise.all([this.#send(patches.slice(0, half)), this.#send(patches.slice(half))]);
      } else {
        for (const { result } of patches) result.resolve(outcome);
      }
    } catch (error) {
      for (const { result } of patches) result.reject(error);
    }
  }
}
