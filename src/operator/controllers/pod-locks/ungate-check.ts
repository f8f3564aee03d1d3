import type { LockingPod } from '../../../protocol/pod-lock/locking-pod.ts';
import type { Context } from '../../context.ts';
import { dryRunUngate } from './pod-api.ts';

/** How long a dry run that was admitted is cached. A busy queue then needs only one for each Pod. */
const ADMITTED_TTL_MS = 2_000;
/** How long a Pod stays out of the queue after a dry run that was rejected. */
export const REJECTED_TTL_MS = 60_000;

/**
 * Finds the Pods whose ungating the API server would reject, before they get the lock. After the grant it is too late:
 * a patch may still be in flight, so a gated holder keeps the lock.
 */
export class UngateCheck {
  readonly #context: Pick<Context, 'requests' | 'clock' | 'report'>;
  /** By Pod uid. */
  readonly #results = new Map<string, { readonly isRejected: boolean; readonly until: number }>();

  constructor(context: Pick<Context, 'requests' | 'clock' | 'report'>) {
    this.#context = context;
  }

  /** Must be called before each reconcile. */
  expire(): void {
    const now = this.#context.clock.now();
    for (const [uid, { until }] of this.#results) if (until <= now) this.#results.delete(uid);
  }

  wasRejected(uid: string): boolean {
    return this.#results.get(uid)?.isRejected ?? false;
  }

  /** Sends a dry run, unless a result is cached. Reports a rejection in an Event on the Pod. */
  async isRejected(pod: LockingPod): Promise<boolean> {
    if (this.#results.has(pod.uid)) return this.wasRejected(pod.uid);
    const { requests, clock, report } = this.#context;
    const error = await dryRunUngate(requests, pod);
    const until = clock.now() + (error ? REJECTED_TTL_MS : ADMITTED_TTL_MS);
    this.#results.set(pod.uid, { isRejected: error !== undefined, until });
    if (error) report({ type: 'failed', what: 'queue a Pod for its lock', error, pod });
    return error !== undefined;
  }
}
