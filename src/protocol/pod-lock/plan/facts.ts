import type { Entry } from '../../entry.ts';
import type { LockRecord } from '../../record.ts';
import type { Newcomer } from '../enqueue.ts';
import type { JobName, LockingJob } from '../job.ts';
import type { LockingPod, WaitingPod } from '../locking-pod.ts';
import type { WaitReason } from '../wait-reason.ts';

/** All that the plan of one lock depends on. Times are on the operator's monotonic clock, except `wall`. */
export interface Facts {
  readonly now: number;
  readonly wall: number;
  /** When this reconcile began. What it has read stays fresh until it ends, however slow its requests are. */
  readonly startedAt: number;
  readonly namespace: string;
  readonly jobLocks: boolean;
  readonly record: LockRecord | undefined;
  /** Whether this reconcile has read the record from the API server. */
  readonly isRecordFresh: boolean;
  /** The gated Pods that request the lock, oldest first. */
  readonly waiting: () => Iterable<Arrival>;
  readonly pods: {
    get(uid: string): LockingPod | undefined;
    hasEnded(uid: string): boolean;
    hasStarted(uid: string): boolean;
    isForbidden(namespace: string): boolean;
  };
  /** By Pod uid. */
  readonly holds: ReadonlyMap<string, Readonly<HoldObservation>>;
  /** By Pod uid. */
  readonly admissions: ReadonlyMap<string, Admission>;
  /** When the operator last gave a Pod an entry, by Pod uid. */
  readonly queuedAt: ReadonlyMap<string, number>;
  /** The uids of the Pods that an earlier plan has listed as `delayed`. */
  readonly delayed: ReadonlySet<string>;
  /** The cause of each timeout whose write has failed, by Pod uid. */
  readonly failedTimeouts: ReadonlyMap<string, TimeoutCause>;
  /** By `jobKey`. */
  readonly jobs: ReadonlyMap<string, JobReading>;
  /** The session that was created for the Pod's next entry. */
  readonly sessionOf: (pod: WaitingPod) => Newcomer['session'] | undefined;
  /** Whether the Pod was queued before its label was edited. It then keeps its place in the first lock. */
  readonly isInOtherLock: (pod: WaitingPod) => boolean;
  readonly isDeadProcess: (entry: Entry) => boolean;
}

/** Why a Pod could not start even on a free lock. */
export type Obstacle = 'forbidden' | 'rejected' | 'orphaned' | 'job-inactive' | 'expired';

/** What kept a Job from starting. `operator` means that the operator did not act in time. */
export type TimeoutCause =
  WaitReason | Obstacle | 'holder-ending' | 'unblocked-late' | 'job-deleted' | 'operator';

export interface Arrival extends Omit<Newcomer, 'session'> {
  /** When the operator first saw the Pod. */
  readonly seenAt: number;
}

/** What the operator has observed over time about a Pod with an entry. */
export interface HoldObservation {
  /** When a read first showed that the Pod is missing, or in a terminal phase without the kubelet's confirmation. */
  goneSince?: number;
  /** The longest grace period that the Pod has had. A forced deletion does not shorten one that the kubelet has begun. */
  graceSeconds?: number;
  /** When `at-most` has passed. */
  limitAt?: number;
  /** When to read the Pod again. */
  recheckAt?: number;
  /** When to read the Pod's lost node again. */
  nodeCheckAt?: number;
  /** Whether the node was out of service after the Pod's deletion had begun. */
  isOutOfService?: boolean;
  /** When the Pod's hold was first seen to have ended. */
  endedAt?: number;
}

/** `forbidden`: the Pod has no access to the lock's namespace. `rejected`: a dry run of its ungating has failed. */
export interface Admission {
  readonly at: number;
  readonly verdict: 'admitted' | 'forbidden' | 'rejected';
}

export interface JobReading {
  readonly at: number;
  readonly state: LockingJob['state'] | 'gone' | 'unreadable';
  readonly job?: LockingJob;
  /** The API server's wall clock in the response. */
  readonly serverTime?: number | undefined;
  /** How long the read took. `serverTime` may be this much older than `at`. */
  readonly latencyMs?: number;
}

/** The key includes the name, so that an owner reference with a wrong name cannot make another Job seem gone. */
export function jobKey({ namespace, name, uid }: JobName): string {
  return `${namespace}/${name}/${uid}`;
}
