import type { Entry } from '../protocol/entry.ts';
import { FENCE_SCALE } from '../protocol/fence.ts';
import { NAME_ANNOTATION } from '../protocol/lease.ts';
import { podOfEntry, type EntryPod } from '../protocol/pod-lock/entry.ts';
import { isWaiting, type LockingPod, type WaitingPod } from '../protocol/pod-lock/locking-pod.ts';
import {
  lockProblems,
  requestProblem,
  type PodLockProblem,
} from '../protocol/pod-lock/problems.ts';
import { podLockStates, type PodLockState } from '../protocol/pod-lock/states.ts';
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
  readonly atMostSeconds: number | null;
  /** For a holder with `atMostSeconds`: the seconds until its hold ends. */
  readonly remainingSeconds: number | null;
  /** `SchedulingGated`, `Terminating`, or the Pod's phase. */
  readonly status: string | null;
  readonly node: string | null;
}

/** Joins the locks of a snapshot with the Pods that hold or request them. */
export class PodLocks {
  readonly listed: PodList['listed'];
  /** The locks that Pods wait for, and that have no Lease. Their `uid` is empty. */
  readonly withoutLease: readonly LockFacts[];
  readonly #list: PodList;
  readonly #at: number;
  readonly #pods: ReadonlyMap<string, LockingPod>;
  readonly #states: ReadonlyMap<string, PodLockState>;

  /** @param at - the API server's time, in milliseconds since the epoch */
  constructor(facts: readonly Facts[], list: PodList, at: number) {
    this.listed = list.listed;
    this.#list = list;
    this.#at = at;
    this.#pods = new Map(list.pods.map((pod) => [pod.uid, pod]));
    const pods = list.pods.filter(({ lockNamespace }) => this.#isInScope(lockNamespace));
    // Most clusters have no such Pods, and may have ten thousand Leases.
    const leases =
      pods.length === 0 ? facts.filter((one) => one.kind === 'lock' && hasPodEntry(one)) : facts;
    const records = leases.filter((one) => one.kind === 'lock').map(recordOf);
    const known = { all: () => pods, get: (uid: string) => this.find(uid) };
    const states = podLockStates(records, known, list.listed === 'all');
    const existing = new Set(leases.map(keyOf));
    this.#states = new Map(states.map((state) => [keyOf(state), state]));
    this.withoutLease = states.filter((state) => !existing.has(keyOf(state))).map(emptyLock);
  }

  find(uid: string): LockingPod | undefined {
    return this.#pods.get(uid);
  }

  /** The Pods of the snapshot's namespaces that wait for a lock. The lock may be in another namespace. */
  get waiting(): WaitingPod[] {
    return this.#list.pods.filter(isWaiting).filter((pod) => this.#isInScope(pod.namespace));
  }

  /** The problems of all locks, and then those of the Pods that take part in no lock. */
  problems(): { lock: PodLockState | undefined; problem: PodLockProblem }[] {
    const ofLocks = [...this.#states.values()].flatMap((lock) =>
      lockProblems(lock, this.#at).map((problem) => ({ lock, problem })),
    );
    const ofRequests = this.#list.pods
      .filter(({ namespace }) => this.#isInScope(namespace))
      .flatMap((pod) => requestProblem(pod) ?? []);
    return [...ofLocks, ...ofRequests.map((problem) => ({ lock: undefined, problem }))];
  }

  /** The Pods that wait for the lock and have no entry in its record, in order. */
  beyondQueue(lock: LockFacts): WaitingPod[] {
    const queued = new Set(lock.queue.map((entry) => podOfEntry(entry)?.uid));
    return this.#states.get(keyOf(lock))?.waiting.filter(({ uid }) => !queued.has(uid)) ?? [];
  }

  /** The part of a lock's view that is not in its record. Null if no Pod holds the lock or waits for it. */
  lockView(lock: LockFacts) {
    const state = this.#states.get(keyOf(lock));
    if (!state && !hasPodEntry(lock)) return null;
    const problems = state ? lockProblems(state, this.#at) : [];
    return {
      listed: this.listed,
      beyondQueue: this.beyondQueue(lock).map((pod) => this.waiterView(pod)),
      problems: problems.map(problemView),
    };
  }

  waiterView(pod: WaitingPod) {
    const { request, createdAt } = pod;
    return {
      podLock: podLockView({ ...pod, ...request, namespace: pod.namespace, name: pod.name }, pod),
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
    const left = owner.atMostSeconds - Math.floor((this.#at - pod.ungatedAt) / 1_000);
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

export type PodProblemView = ReturnType<typeof problemView>;

export function problemView({ kind, pod, message, remedy }: PodLockProblem) {
  const { namespace, name, node, deployment } = pod;
  return {
    kind,
    pod: { namespace, name, node: node || null, deployment: deployment?.name ?? null },
    message,
    remedy,
  };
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
