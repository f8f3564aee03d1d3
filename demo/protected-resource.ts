import type { OperationResult, Operation } from './messages.ts';

/**
 * The resource that the lock protects: a number that only one process at a time may change. The resource remembers the
 * highest fencing token so far, and rejects requests with a lower token. A real resource needs nothing more for
 * fencing. Reads also update the token: once a holder has read the value, earlier holders can no longer write.
 */
export class ProtectedResource {
  #highestFence = 0n;
  #value = 0;

  get highestFence(): bigint {
    return this.#highestFence;
  }

  get value(): number {
    return this.#value;
  }

  apply({ id, kind, fence, value }: Operation): OperationResult {
    const accepted = fence >= this.#highestFence;
    if (accepted) this.#highestFence = fence;
    if (accepted && kind === 'write') this.#value = value;
    return { type: 'answer', id, accepted, value: this.#value };
  }
}
