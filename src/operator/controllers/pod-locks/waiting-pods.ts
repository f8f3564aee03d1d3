import {
  byArrival,
  isWaiting,
  type LockingPod,
  type WaitingPod,
} from '../../../protocol/pod-lock/locking-pod.ts';
import type { Arrival } from '../../../protocol/pod-lock/plan/facts.ts';
import { keyOfName, type NamespacedName } from '../../cache/store.ts';
import type { Context } from '../../context.ts';

/** A Pod that waits behind its scheduling gate, with the data that determines its position in the queue. */
interface SortedArrival extends Arrival, Pick<LockingPod, 'createdAt' | 'resourceVersion'> {
  pod: WaitingPod;
}

interface Line {
  /** The waiting Pods, keyed by uid. They are in order of arrival only if `isSorted` is true. */
  arrivals: Map<string, SortedArrival>;
  latest: SortedArrival | undefined;
  isSorted: boolean;
}

/** Returns the Lease of the lock that the Pod waits for, or undefined if the Pod does not wait. */
export function awaitedLock(pod: LockingPod | undefined): NamespacedName | undefined {
  if (!pod || !isWaiting(pod)) return undefined;
  return { namespace: pod.request.namespace, name: pod.request.name.lease };
}

/**
 * The gated Pods of each lock, in order of creation. The lists are kept sorted, so the cost of finding the next Pods
 * does not grow with the number of waiting Pods.
 */
export class WaitingPods {
  readonly #context: Pick<Context, 'lockStore' | 'clock'>;
  readonly #lines = new Map<string, Line>();

  constructor(context: Pick<Context, 'lockStore' | 'clock'>) {
    this.#context = context;
  }

  /** Must be called for every change of a Pod. */
  changed(before: LockingPod | undefined, after: LockingPod | undefined): void {
    const [from, to] = [awaitedLock(before), awaitedLock(after)].map(
      (lock) => lock && keyOfName(lock),
    );
    if (before && from !== undefined && from !== to) this.#remove(from, before.uid);
    if (after && isWaiting(after) && to !== undefined) this.#add(to, after);
  }

  has(lock: NamespacedName): boolean {
    return this.#lines.has(keyOfName(lock));
  }

  of(lock: NamespacedName): Iterable<Arrival> {
    const line = this.#lines.get(keyOfName(lock));
    if (line && !line.isSorted) {
      line.arrivals = new Map([...line.arrivals].sort(([, a], [, b]) => byArrival(a, b)));
      line.isSorted = true;
    }
    return line?.arrivals.values() ?? [];
  }

  #add(key: string, pod: WaitingPod): void {
    const line: Line = this.#lines.get(key) ?? {
      arrivals: new Map(),
      latest: undefined,
      isSorted: true,
    };
    this.#lines.set(key, line);
    const known = line.arrivals.get(pod.uid);
    if (known) {
      known.pod = pod;
      return;
    }
    const { createdAt, resourceVersion } = pod;
    const { lockStore, clock } = this.#context;
    const seen = lockStore.get(key)?.record?.version ?? 0n;
    const arrival = { pod, createdAt, resourceVersion, seen, seenAt: clock.now() };
    line.arrivals.set(pod.uid, arrival);
    if (line.latest && byArrival(arrival, line.latest) < 0) line.isSorted = false;
    else line.latest = arrival;
  }

  #remove(key: string, uid: string): void {
    const line = this.#lines.get(key);
    line?.arrivals.delete(uid);
    if (line?.arrivals.size === 0) this.#lines.delete(key);
  }
}
