import type { Entry } from '../protocol/entry.ts';
import { FENCE_SCALE } from '../protocol/fence.ts';
import { NAME_ANNOTATION } from '../protocol/lease.ts';
import { podOfEntry, type EntryPod } from '../protocol/pod-lock/entry.ts';
import { isWaiting, type LockingPod, type WaitingPod } from '../protocol/pod-lock/locking-pod.ts';
import type { PodLockProblem, PodLockProblemKind } from '../diagnosis/pod-locks/kinds.ts';
import { diagnosePodLocks, type LocatedProblem } from '../diagnosis/pod-locks/problems.ts';
import type { RemedyStep } from '../diagnosis/problem.ts';
import type { Mode } from '../protocol/mode.ts';
import type { PodLockState } from '../protocol/pod-lock/states.ts';
import type { LockRecord } from '../protocol/record.ts';
import type { Facts, LockFacts } from './facts.ts';
import type { PodList } from './pod-list.ts';

/** A Pod that holds or waits for a lock by its label. `null` means that a value is unknown or does not apply. */
export interface PodLockView {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  /** Whether the Pod holds the lock until it ends, or until it is ready. */
  readonly until: 'end' | 'ready';
  /** If set, the hold already ends when this container has exited. */
  readonly untilExited?: string;
  /** If set, this Job keeps the lock after the Pod has ended, until it has finished. */
  readonly job?: string;
  readonly atMostSeconds: number | null;
  /** For a holder with `atMostSeconds`: the seconds until its hold ends. */
  readonly remainingSeconds: number | null;
  /** `SchedulingGated`, `Terminating`, or the Pod's phase. */
  readonly status: string | null;
  readonly node: string | null;
}

/** A waiting Pod that has no entry in the lock's record. */
interface PodWaiterView {
  readonly podLock: PodLockView;
  readonly mode: Mode;
  readonly permits: number | null;
  readonly statedPermits: number | null;
  readonly since: string;
  readonly waitedSeconds: number;
}

interface PodProblemView {
  readonly kind: PodLockProblemKind;
  readonly pod: {
    readonly namespace: string;
    readonly name: string;
    readonly node: string | null;
    readonly deployment: string | null;
  };
  readonly message: string;
  readonly remedy: string;
  /** The commands that carry out the remedy. */
  readonly steps: readonly RemedyStep[];
  /** When the problem ends without any action. */
  readonly until: string | null;
}

export interface LockPodsView {
  readonly listed: PodList['listed'];
  /** Why Pods could not be listed, unless a permission is missing. */
  readonly failure?: string;
  readonly beyondQueue: readonly PodWaiterView[];
  readonly problems: readonly PodProblemView[];
}

/** Joins the locks of a snapshot with the Pods that hold or request them. */
export class PodLocks {
  readonly listed: PodList['listed'];
  readonly failure: PodList['failure'];
  readonly locks: readonly PodLockState[];
  /** The locks that Pods wait for or have lost, and that have no Lease. Their `uid` is empty. */
  readonly withoutLease: readonly LockFacts[];
  readonly #list: PodList;
  readonly #at: number;
  readonly #pods: ReadonlyMap<string, LockingPod>;
  readonly #states: ReadonlyMap<string, PodLockState>;
  readonly #problems: ReadonlyMap<PodLockState | undefined, readonly LocatedProblem[]>;

  /** @param at - the API server's time, in milliseconds since the epoch */
  constructor(facts: readonly Facts[], list: PodList, at: number) {
    this.listed = list.listed;
    this.failure = list.failure;
    this.#list = list;
    this.#at = at;
    this.#pods = new Map(list.pods.map((pod) => [pod.uid, pod]));
    const pods = list.pods.filter(
      (pod) => this.#isInScope(pod.lockNamespace) || this.#isInScope(pod.namespace),
    );
    // Most clusters have no such Pods, and may have ten thousand Leases.
    const leases =
      pods.length === 0 ? facts.filter((one) => one.kind === 'lock' && hasPodEntry(one)) : facts;
    const records = leases.filter((one) => one.kind === 'lock').map(recordOf);
    const known = { all: () => pods, get: (uid: string) => this.find(uid) };
    const hasLocksOf = (namespace: string): boolean => this.#isInScope(namespace);
    const { locks, problems } = diagnosePodLocks(
      { records, pods: known, hasAllPods: list.listed === 'all', hasLocksOf },
      at,
    );
    const states = locks.filter(({ namespace }) => this.#isInScope(namespace));
    const own = problems.filter(({ lock, problem }) =>
      this.#isInScope((lock ?? problem.pod).namespace),
    );
    this.locks = states;
    this.#problems = Map.groupBy(own, ({ lock }) => lock);
    const existing = new Set(leases.map(keyOf));
    this.#states = new Map(states.map((state) => [keyOf(state), state]));
    this.withoutLease = states.filter((state) => !existing.has(keyOf(state))).map(emptyLock);
  }

  find(uid: string): LockingPod | undefined {
    return this.#pods.get(uid);
  }

  /** Undefined if no Pod holds, requests or has lost the lock. */
  stateOf(lock: LockFacts): PodLockState | undefined {
    return this.#states.get(keyOf(lock));
  }

  /** The Pods of the snapshot's namespaces that wait for a lock. The lock may be in another namespace. */
  get waiting(): WaitingPod[] {
    return this.unfinished.filter(isWaiting);
  }

  /** The Pods of the snapshot's namespaces that wait or may run. */
  get unfinished(): LockingPod[] {
    return this.#list.pods.filter((pod) => pod.end === undefined && this.#isInScope(pod.namespace));
  }

  /** The uids of the Pods that have an entry in a lock of this namespace. */
  namedIn(namespace: string): Set<string> {
    const entries = this.locks.flatMap(({ record, namespace: own }) =>
      record && own === namespace ? [...record.holders, ...record.queue] : [],
    );
    return new Set(entries.flatMap((entry) => podOfEntry(entry)?.uid ?? []));
  }

  /** The problems of all locks, and then those of the Pods that take part in no lock. */
  problems(): LocatedProblem[] {
    return [...this.#problems.values()].flat();
  }

  /** The Pods that wait for the lock and have no entry in its record, in order. */
  beyondQueue(lock: LockFacts): WaitingPod[] {
    const queued = new Set(lock.queue.map((entry) => podOfEntry(entry)?.uid));
    return this.stateOf(lock)?.waiting.filter(({ uid }) => !queued.has(uid)) ?? [];
  }

  /** The part of a lock's view that is not in its record. Null if no Pod holds the lock or waits for it. */
  lockView(lock: LockFacts): LockPodsView | null {
    const state = this.stateOf(lock);
    if (!state && !hasPodEntry(lock)) return null;
    const problems = (state && this.#problems.get(state)) ?? [];
    return {
      listed: this.listed,
      ...(this.failure === undefined ? {} : { failure: this.failure }),
      beyondQueue: this.beyondQueue(lock).map((pod) => this.waiterView(pod)),
      problems: problems.map(({ problem }) => problemView(problem)),
    };
  }

  waiterView(pod: WaitingPod): PodWaiterView {
    const { request, createdAt, namespace, name, ownerJob } = pod;
    const job = request.scope && ownerJob;
    return {
      podLock: podLockView({ ...pod, ...request, namespace, name, ...(job && { job }) }, pod),
      mode: request.mode,
      permits: request.of === undefined ? null : 1,
      statedPermits: request.of ?? null,
      since: new Date(createdAt).toISOString(),
      waitedSeconds: Math.max(0, Math.floor((this.#at - createdAt) / 1_000)),
    };
  }

  /** Returns null if the entry belongs to a process. */
  entryView(entry: Entry): PodLockView | null {
    const owner = podOfEntry(entry);
    if (!owner) return null;
    const pod = this.find(owner.uid);
    const view = podLockView(owner, pod);
    if (owner.atMostSeconds === undefined || pod?.ungatedAt === undefined) return view;
    const since = pod.phase === 'Pending' ? this.#at : (pod.startedAt ?? pod.ungatedAt);
    const left = owner.atMostSeconds - Math.floor((this.#at - since) / 1_000);
    return { ...view, remainingSeconds: Math.max(0, left) };
  }

  /**
   * The fencing token that a holder of a Lease has received. A Pod's annotation takes precedence, because the entry of
   * the holder that created the Lease gets its token only later.
   */
  fencingToken(entry: Entry): string | null {
    const pod = this.find(podOfEntry(entry)?.uid ?? '');
    const annotated = pod?.isGated === false ? pod.fence : undefined;
    return annotated !== undefined && /^[0-9]+$/.test(annotated) ? annotated : tokenOf(entry);
  }

  #isInScope(namespace: string): boolean {
    return (this.#list.namespace ?? namespace) === namespace;
  }
}

export function problemView({ kind, pod, cause, remedy, until }: PodLockProblem): PodProblemView {
  const { namespace, name, node, workload } = pod;
  const deployment = workload?.kind === 'Deployment' ? workload.name : null;
  const [{ text }, ...steps] = remedy;
  return {
    kind,
    pod: { namespace, name, node: node || null, deployment },
    message: cause,
    remedy: text,
    steps,
    until: until === undefined ? null : new Date(until).toJSON(),
  };
}

/** Whether the entry of this holder may be a copy from another namespace. Nothing may suggest deleting such a Pod. */
export function mayBeCopied(
  pod: PodLockView,
  lock: { readonly namespace: string; readonly pods: LockPodsView | null },
): boolean {
  const isReported = lock.pods?.problems.some(
    (one) =>
      one.kind === 'holder-copied' &&
      one.pod.namespace === pod.namespace &&
      one.pod.name === pod.name,
  );
  return isReported === true || (pod.namespace !== lock.namespace && pod.status === null);
}

export function hasPodEntry({ holders, queue }: Pick<LockFacts, 'holders' | 'queue'>): boolean {
  return holders.some(podOfEntry) || queue.some(podOfEntry);
}

/** The fencing token of the first turn on a Lease's entry. */
export function tokenOf({ fence }: Entry): string | null {
  return fence === undefined ? null : String(fence * FENCE_SCALE);
}

/** @param pod - undefined if the Pod was not listed */
export function podLockView(owner: EntryPod, pod?: LockingPod): PodLockView {
  return {
    namespace: owner.namespace,
    name: owner.name,
    uid: owner.uid,
    until: owner.untilReady ? 'ready' : 'end',
    ...(owner.untilExited !== undefined && { untilExited: owner.untilExited }),
    ...(owner.job && { job: owner.job.name }),
    atMostSeconds: owner.atMostSeconds ?? null,
    remainingSeconds: null,
    status: pod ? statusOf(pod) : null,
    node: pod?.node || null,
  };
}

function statusOf({ deletionDeadline, isGated, otherGates, phase }: LockingPod): string {
  if (deletionDeadline !== undefined) return 'Terminating';
  return isGated || otherGates.length > 0 ? 'SchedulingGated' : phase;
}

/** Facts omit the Lease. `podLockStates` needs only its names. */
function recordOf(lock: LockFacts): LockRecord {
  const annotations = { [NAME_ANNOTATION]: lock.name };
  const metadata = { namespace: lock.namespace, name: lock.lease, annotations };
  return { ...lock, lease: { metadata }, version: 0n };
}

function emptyLock({ namespace, name, lease }: PodLockState): LockFacts {
  return {
    kind: 'lock',
    namespace,
    name,
    lease,
    uid: '',
    holders: [],
    queue: [],
    unreadableHolders: [],
    unreadableQueue: [],
    resized: undefined,
    releaseRequests: new Map(),
    grantedAt: undefined,
  };
}

function keyOf({ namespace, lease }: Pick<Facts, 'namespace' | 'lease'>): string {
  return `${namespace}/${lease}`;
}
