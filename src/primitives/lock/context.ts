import type { Mode } from '../../protocol/mode.ts';
import type { LeaseName } from '../../protocol/lease-name.ts';
import type { Deps } from '../../util/deps.ts';
import type { StatusReader } from '../../protocol/status.ts';
import type { TaskTracker } from '../../callbacks/task-tracker.ts';
import type { Attempt } from '../../session/session.ts';
import type { Sessions } from '../../session/sessions.ts';
import type { DeathDetector } from '../../session/liveness/death-detector.ts';
import type { LeaseApi } from '../../kube/lease/lease-api.ts';
import type { LeaseView } from '../../kube/lease/lease-view.ts';
import type { Urgency } from '../../kube/transport/urgency.ts';
import type { LabelPolicy } from './label-policy.ts';
import type { LeaveSpreader } from './leave-spreader.ts';
import type { PostponedReleases } from './postponed-releases.ts';
import type { ReleaseBatch } from './release-batch.ts';

export type { Attempt };

/**
 * The maximum number of held locks that a process watches. Each watch costs memory in the API server. But a watch gives
 * the holder the current resourceVersion, so the holder can release the lock without a conflict.
 */
export const MAX_HOLD_WATCHES = 100;

/** The dependencies and state shared by all locks of one namespace. */
export interface LockContext {
  readonly api: LeaseApi;
  readonly deps: Deps;
  readonly sessions: Sessions;
  readonly deaths: DeathDetector;
  /** How many more held locks this process may watch. */
  readonly holdWatches: { left: number };
  readonly labelPolicy: LabelPolicy;
  readonly leaves: LeaveSpreader;
  readonly postponedReleases: PostponedReleases;
  readonly tasks: TaskTracker;
  readonly status: StatusReader;
  /** The deadlocks that have already been reported. */
  readonly reportedDeadlocks: Set<string>;
}

export interface HoldSpec {
  readonly mode: Mode;
  /** For a semaphore: the number of permits to take (`weight`, set per caller) out of the total (`of`). */
  readonly weight?: number;
  readonly of?: number;
  /** Set for commands, which fail rather than lower the limit of live holders: a stale script would throttle a service. */
  readonly mustKeepLimit?: boolean | undefined;
  /** How long the lock stays taken after this process dies, in seconds. */
  readonly lockDelay?: number | undefined;
  /** Additional fields of the entry: `key=value` pairs, separated by single spaces. */
  readonly more?: string;
  /** Whether the caller changes `data` by `HolderEntry.writeData`. A local handover then leaves that field alone. */
  readonly callerWritesData?: boolean;
  /** Whether the caller waits for dead holders itself. Then neither a try nor `close()` does. */
  readonly callerRecovers?: boolean;
  /** Set if it is known how many processes use the lock at once. `few` never back off, and `many` spread their leaves. */
  readonly contenders?: 'few' | 'many';
}

export type ExclusiveSpec = Omit<HoldSpec, 'mode'>;

/** One lock: its name, the mode in which this process wants it, and the cached view of its Lease. */
export interface LockTarget {
  readonly context: LockContext;
  readonly name: LeaseName;
  readonly spec: HoldSpec;
  readonly view: LeaseView;
  /** Set for a semaphore, in which a process can have many entries. */
  readonly releases?: ReleaseBatch | undefined;
  /** Of the callers that wait for the lock. By default, they have a signal and no deadline. */
  readonly urgency?: Urgency;
}

/** The result of a successful attempt to acquire a lock: the lock's Lease lists the attempt as a holder. */
export interface Grant {
  readonly attempt: Attempt;
  /** The resourceVersion from which the fencing token is derived. */
  readonly version: bigint;
  readonly how: 'created' | 'granted';
}
