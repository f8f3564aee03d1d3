import { parseVersion } from '../../protocol/lease.ts';
import type { KnownPods } from '../proofs/holder-identity.ts';
import { Mirror } from './store.ts';
import { withReports, type ObservedPod } from './observed-pod.ts';

/** Deleted Pods to remember, of each kind. The next leader may need their proof. */
const MOST_DEPARTED = 1_000;
/**
 * Further deleted Pods of which only the names are remembered. Their processes may still hold
 * Leases, which are then left alone.
 */
const MOST_NAMES = 10_000;

/** The Pods as a watch reports them, and what was known of deleted ones. */
export class PodIndex extends Mirror<ObservedPod> {
  readonly #departed = new Map<string, ObservedPod>();
  /** Deleted Pods whose processes may still run, as not all of their containers are known to have ended. */
  readonly #vanished = new Map<string, ObservedPod>();
  /** Pods dropped from {@link #vanished}, without their containers: the oldest one of each name. */
  readonly #names = new Map<string, ObservedPod>();

  constructor() {
    super(({ uid }) => uid);
    this.subscribe((before, after) => {
      if (!after && before) this.#remember(before);
    });
  }

  /** Calls the listener when another container of a Pod has ended, until the signal aborts. */
  onEnd(listener: (pod: ObservedPod) => void, signal: AbortSignal): void {
    this.subscribe((before, after) => {
      const known = endsOf(before);
      if (after && endsOf(after).some((end) => !known.includes(end))) listener(after);
    }, signal);
  }

  /** The Pod as it is, or as it was before its deletion. */
  find(uid: string): ObservedPod | undefined {
    return this.get(uid) ?? this.#departed.get(uid) ?? this.#vanished.get(uid);
  }

  /** Namespaces with a Pod of which a container has ended. */
  namespacesOfEnded(): Set<string> {
    const pods = [...this.all(), ...this.#departed.values(), ...this.#vanished.values()];
    const ended = pods.filter((pod) => endsOf(pod).length > 0);
    return new Set(ended.map(({ namespace }) => namespace));
  }

  /**
   * What is needed to find the Pod that an identity belongs to.
   *
   * @param listed - the Pods of the namespace as just read, if the watch may be behind
   */
  known(namespace: string, listed?: readonly ObservedPod[]): KnownPods {
    const isWithin = (pod: ObservedPod): boolean => pod.namespace === namespace;
    const watched = [...this.all()];
    const present = listed
      ? listed.map((pod) => withReports(pod, this.find(pod.uid), false))
      : watched.filter(isWithin);
    const uids = new Set(present.map(({ uid }) => uid));
    const departed = [this.#departed, this.#vanished, this.#names].flatMap((pods) => [
      ...pods.values(),
    ]);
    const gone = [...watched, ...departed].filter((pod) => isWithin(pod) && !uids.has(pod.uid));
    return {
      pods: [...present, ...gone],
      elsewhere: watched.filter((pod) => !isWithin(pod)),
      isPresent: (uid) => uids.has(uid),
      nodes: new Set([...watched, ...present].map(({ node }) => node)),
    };
  }

  /** Searches all Pods, so call it rarely. */
  named(namespace: string, name: string): ObservedPod | undefined {
    for (const pod of this.all()) {
      if (pod.name === name && pod.namespace === namespace) return pod;
    }
    return undefined;
  }

  override written(pod: ObservedPod, isAfterGap = false): void {
    super.written(withReports(pod, this.get(pod.uid), !isAfterGap), isAfterGap);
  }

  /** Takes the answer to a write, unless the watch has already reported a newer state. */
  answered(pod: ObservedPod): void {
    const known = this.get(pod.uid);
    if (known && parseVersion(known.resourceVersion) < parseVersion(pod.resourceVersion)) {
      this.written(pod, true);
    }
  }

  /** @param last - the Pod's last state, which may be the first one to report an end */
  override deleted(last: ObservedPod): void {
    this.written(last, true);
    super.deleted(last);
  }

  #remember(pod: ObservedPod): void {
    if (!mayLive(pod)) remember(this.#departed, pod.uid, pod, MOST_DEPARTED);
    // A Pod that was never on a node has never run.
    else if (pod.node !== '') this.#vanish(pod);
  }

  #vanish(pod: ObservedPod): void {
    const oldest = remember(this.#vanished, pod.uid, pod, MOST_DEPARTED);
    if (!oldest) return;
    const key = [oldest.namespace, oldest.name, oldest.hostname].join('/');
    // Keep the oldest Pod of each name: it may hold whatever later ones may hold.
    if (this.#names.has(key)) return;
    remember(this.#names, key, { ...oldest, containers: [] }, MOST_NAMES);
  }
}

/** @returns the oldest entry if it had to be removed */
function remember(
  gone: Map<string, ObservedPod>,
  key: string,
  pod: ObservedPod,
  most: number,
): ObservedPod | undefined {
  gone.set(key, pod);
  if (gone.size <= most) return undefined;
  const [[oldestKey, oldest] = ['', undefined]] = gone;
  gone.delete(oldestKey);
  return oldest;
}

/** A restarted container reports the end of its last run while it runs. */
function mayLive(pod: ObservedPod): boolean {
  const isRunning = pod.containers.some(({ isInit, mayRun }) => !isInit && mayRun);
  return isRunning || endsOf(pod).length === 0;
}

function endsOf(pod: ObservedPod | undefined): readonly string[] {
  const terminations = pod?.containers.flatMap((container) => container.terminations) ?? [];
  return terminations.map(({ containerID }) => containerID);
}
