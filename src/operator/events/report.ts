import type { LockProblemKind } from '../../diagnosis/locks/lock-problem.ts';
import type { Notice } from '../../kube/kubernetes-events.ts';
import type { Entry } from '../../protocol/entry.ts';
import type { Lease } from '../../protocol/lease.ts';
import type { EntryPod } from '../../protocol/pod-lock/entry.ts';
import type { JobName, LockingJob, OwnerRef } from '../../protocol/pod-lock/job.ts';
import type { PodReleaseReason } from '../../protocol/pod-lock/release-rules.ts';
import type { CachedLock, SessionRef } from '../cache/lock-store.ts';
import type { TermEnd } from '../proofs/term-end.ts';
import type { ContainerEnd, Doubt, Proof } from '../../protocol/death-proof.ts';
import type { NodeShutdown } from '../proofs/node-shutdown.ts';

export interface PodRef {
  readonly name: string;
  readonly uid: string;
}

export interface NamespacedPod extends PodRef {
  readonly namespace: string;
}

/** Identifies a lock, and a Pod that requests the lock through its label. `namespace` is the lock's namespace. */
interface PodLockRef extends Omit<LockRef, 'lockUid'> {
  readonly pod: NamespacedPod;
}

export interface LockRef {
  readonly namespace: string;
  readonly lock: string;
  readonly lockUid: string;
}

export function lockRef({ namespace, name, uid }: CachedLock): LockRef {
  return { namespace, lock: name, lockUid: uid };
}

/**
 * Why the queue of a lock does not move:
 *
 * - `alive`, `silent` (not renewed), `blank` (revoked), `missing`: the state of the holder's session.
 * - `pod`: the holder is a Pod with the label `leasehold.dev/lock`.
 * - `nobody`: the lock has no holder.
 * - `unreadable`: the holder's annotation cannot be parsed.
 */
export type StuckBehind =
  'alive' | 'silent' | 'blank' | 'missing' | 'pod' | 'nobody' | 'unreadable';

/** What the operator has done or found, for its logs, metrics and Events. */
export type Report =
  | {
      readonly type: 'revoked';
      readonly session: SessionRef;
      readonly by: 'container-terminated' | 'out-of-service' | 'silent';
      /** What proves the death. Undefined if the session was revoked because it was not renewed (`by` is `silent`). */
      readonly proof: Proof | NodeShutdown | undefined;
      /** How long the revocation took, by the operator's clock. Excludes the time in the revocation queue. */
      readonly tookMs: number;
    }
  | (LockRef & {
      readonly type: 'settled';
      /** The new holders; none if the lock was deleted. */
      readonly holders: readonly Pick<Entry, 'id' | 'session'>[];
      /** The dead session that was removed; undefined if the session was missing. */
      readonly session: SessionRef | undefined;
      readonly proof: Proof | NodeShutdown | undefined;
      /** True if the dead session held the lock, false if it was a waiter. */
      readonly held: boolean;
      /** The part of `tookMs` that is intended: the crash delay and the lock-delay. */
      readonly delayMs?: number;
      readonly tookMs: number;
    })
  | {
      /** The operator released the election Lease of a dead leader. */
      readonly type: 'released';
      readonly namespace: string;
      readonly lease: string;
      readonly leaseUid: string;
      readonly proof: TermEnd | (NodeShutdown & Pick<TermEnd, 'holder'>);
      readonly tookMs: number;
    }
  | {
      /** The leader label was set on a Pod or removed from it. */
      readonly type: 'leader-label';
      readonly change: 'set' | 'removed';
      readonly namespace: string;
      readonly pod: string;
      readonly election: string;
    }
  /** A lock was granted after a long wait. */
  | (LockRef & {
      readonly type: 'acquired';
      readonly session: string;
      readonly pod: PodRef | undefined;
      readonly waitedMs: number;
    })
  /**
   * A holder lost a lock without releasing it. If the operator itself removed the holder, it reports `settled` instead.
   */
  | (LockRef & {
      readonly type: 'lost';
      /**
       * `expired`: the session was not renewed for a TTL, and a waiter revoked it. `ended`: the supervisor reported
       * that the process exited. `stolen`: another client removed the holder.
       */
      readonly how: 'expired' | 'ended' | 'stolen';
      /** The field manager of the write that removed the holder or revoked its session; empty if unknown. */
      readonly by: string;
      readonly session: SessionRef;
      readonly pod: PodRef | undefined;
      readonly holders: readonly Pick<Entry, 'id' | 'session'>[];
    })
  | (LockRef & {
      readonly type: 'stuck';
      /** Name of the session at the head of the queue. */
      readonly session: string;
      readonly pod: PodRef | undefined;
      readonly waiting: number;
      readonly standsMs: number;
      readonly behind: StuckBehind;
      readonly problem: LockProblemKind;
      readonly cause: string;
      readonly remedy: string;
      readonly holder: string | undefined;
    })
  /**
   * A holder's container has terminated, but the node's clock and the API server's clock disagree. The termination then
   * does not prove that the holder is dead, so the operator lets the Lease expire.
   */
  | {
      readonly type: 'doubtful';
      readonly namespace: string;
      readonly lease: string;
      readonly holder: string;
      readonly why: Doubt;
      readonly proof: ContainerEnd;
    }
  | { readonly type: 'deleted'; readonly session: SessionRef }
  | (PodLockRef & {
      readonly type: 'pod-ungated';
      readonly pod: { readonly ownerJob?: OwnerRef };
      readonly fence: bigint;
      readonly waitedMs: number;
    })
  | (PodLockRef & {
      readonly type: 'pod-released';
      readonly reason: PodReleaseReason;
      readonly pod: Pick<EntryPod, 'job'>;
    })
  /** A Pod of a Job with `max-wait` is about to be ungated. */
  | { readonly type: 'job-began'; readonly job: LockingJob }
  | {
      readonly type: 'job-timed-out';
      readonly job: LockingJob;
      readonly outcome: 'failed' | 'skipped';
      readonly message: string;
    }
  /** Why a gated Pod waits, or what is wrong with a Pod's lock. */
  | { readonly type: 'pod-notice'; readonly pod: NamespacedPod; readonly notice: Notice }
  /** The `pod-notice` of one of the Job's Pods. */
  | { readonly type: 'job-notice'; readonly job: JobName; readonly notice: Notice }
  | {
      readonly type: 'failed';
      readonly what: string;
      readonly error: unknown;
      /** A Pod that cannot get its lock because of the failure. */
      readonly pod?: NamespacedPod | undefined;
      /** Whether the error may name objects outside the namespace of `pod`. Only the log shows it then. */
      readonly isConfidential?: boolean;
    }
  /** Why the leader's cache cannot load. Without `failure`, it has recovered. */
  | {
      readonly type: 'cache-status';
      readonly namespace: string;
      readonly election: string;
      readonly uid: string;
      readonly failure: string | undefined;
    }
  | {
      readonly type: 'orphan';
      readonly namespace: string;
      readonly lease: string;
      readonly holder: string;
      readonly silentMs: number;
    };

export type Reporter = (report: Report) => void;

/**
 * Builds a `doubtful` report. Such a report says that a holder's container has terminated, but clock skew prevents a
 * proof of the holder's death.
 */
export function doubtAbout({ metadata, spec }: Lease, why: Doubt, proof: ContainerEnd): Report {
  const { namespace = '', name: lease } = metadata;
  const holder = spec?.holderIdentity ?? '';
  return { type: 'doubtful', namespace, lease, holder, why, proof };
}

const MAX_REMEMBERED = 5_000;

/**
 * Wraps a reporter to drop repeated `doubtful` reports, which warn about clock skew. Otherwise every reconcile of a
 * Lease would repeat the warning.
 */
export function deduplicateDoubts(report: Reporter): Reporter {
  const reported = new Set<string>();
  return (one) => {
    if (one.type === 'doubtful') {
      const key = `${one.namespace}/${one.lease} ${one.holder} ${one.proof.containerID}`;
      if (reported.has(key)) return;
      if (reported.size >= MAX_REMEMBERED) reported.clear();
      reported.add(key);
    }
    report(one);
  };
}
