/**
 * Events of locks, elections and sessions, for logs, metrics and hooks. `docs/telemetry.md`
 * explains each one. Fields ending in `Ms` are milliseconds. An `attempt` is the id of one try to get a lock. `server`
 * names the lock server that has the lock, and is missing if the lock is a Lease.
 */
export type LeaseholdEvent =
  | { type: 'session-started'; session: string; ttlSeconds: number }
  /** All locks are lost in `validForMs` unless a renewal succeeds. */
  | { type: 'session-warning'; session: string; validForMs: number }
  /** `reason`: `expired`, `taken` or `deleted`. */
  | { type: 'session-lost'; session: string; reason: string; detail: string }
  /**
   * If `deleted` is false, the session's revoked Lease stays for a while, because a delayed write may still refer to
   * it.
   */
  | { type: 'session-ended'; session: string; deleted: boolean }
  /** `session` is that of the dead process, which held `lock` or waited for it. */
  | { type: 'session-revoked'; session: string; lock: string; unseenMs: number; proof: string }
  /** Never emitted. It remains so that programs written for version 0.1.0 still compile. */
  | { type: 'session-revived'; session: string; lock: string }
  /** `position`: how many attempts wait before this one. */
  | { type: 'waiting'; lock: string; attempt: string; position: number }
  /** An attempt has been waiting for a long time. `why` names the holder, and how long it has held the lock. */
  | { type: 'long-wait'; lock: string; attempt: string; waitedMs: number; why: string }
  /** `holder` is a session that is not renewed: the process seems dead, and loses the lock in `freeInMs`. */
  | {
      type: 'holder-silent';
      lock: string;
      attempt: string;
      holder: string;
      unseenMs: number;
      freeInMs: number;
    }
  /** `close()` is waiting for the work of these locks, elections and jobs, whose signal has been aborted. */
  | { type: 'close-waits'; work: readonly string[]; waitedMs: number }
  /** `how`: the lock was free, or was granted by another process, by a downgrade, or within this process. */
  | {
      type: 'acquired';
      lock: string;
      server?: string;
      attempt: string;
      fence: bigint;
      waitedMs: number;
      how: 'created' | 'granted' | 'downgraded' | 'local';
    }
  /** `to`: the attempt that holds the lock next. */
  | { type: 'granted'; lock: string; to: string }
  /** `dropped` and `granted` are attempts: those of dead processes, and the next holders. */
  | { type: 'settled'; lock: string; dropped: readonly string[]; granted: readonly string[] }
  /** `confirmed`: whether the API server has confirmed the release. */
  | {
      type: 'released';
      lock: string;
      server?: string;
      attempt: string;
      heldMs: number;
      confirmed: boolean;
    }
  | { type: 'lost'; lock: string; server?: string; attempt: string; reason: string }
  /** The hold took longer than its `atMost`, so the lock is released although the work may go on. */
  | {
      type: 'expired';
      lock: string;
      server?: string;
      attempt: string;
      fence: bigint;
      heldMs: number;
    }
  | { type: 'release-requested'; lock: string; server?: string; attempt: string; reason: string }
  | { type: 'doubt'; lock: string; attempt: string; request: string; error: string }
  | { type: 'void'; session: string; attempt: string; why: string }
  | { type: 'challenge'; lock: string; session: string; attempt: string }
  | { type: 'deadlock'; lock: string; sessions: readonly string[]; cycle: string }
  | { type: 'queue-full'; lock: string; waiting: number }
  | { type: 'unreadable'; lease: string; detail: string }
  /** `lease` is empty while `connect` retries. */
  | { type: 'api-trouble'; lease: string; error: string }
  /** A warning from the API server, for example from a guard in warning mode. Emitted once for each text. */
  | { type: 'api-warning'; warning: string }
  /** A call is waiting for a lock, and no lock server of this name is serving it. */
  | { type: 'server-trouble'; server: string; error: string }
  /** Follows `server-trouble`: all locks of these servers are available again. */
  | { type: 'server-answers'; server: string }
  | { type: 'leading'; election: string; identity: string; fence: bigint }
  | { type: 'leadership-warning'; election: string; validForMs: number }
  | { type: 'leadership-lost'; election: string; reason: string; detail: string }
  | { type: 'resign-requested'; election: string; transferTo: string | undefined }
  | { type: 'leadership-released'; election: string; transferTo: string | undefined }
  | { type: 'preempting'; election: string; leader: string; priority: number }
  | {
      type: 'duration-differs';
      election: string;
      leader: string;
      seconds: number;
      ownSeconds: number;
    }
  | { type: 'unhealthy'; election: string; detail: string }
  | { type: 'healthy'; election: string }
  | { type: 'leader-changed'; election: string; leader: string | undefined }
  /** `lateMs`: how long after the tick. `tryNumber`: from 1; higher if the tick is tried again. */
  | {
      type: 'run-began';
      schedule: string;
      tick: string;
      attempt: string;
      fence: bigint;
      lateMs: number;
      tryNumber: number;
    }
  | ({ type: 'run-ended' } & RunEnd)
  | ({ type: 'run-failed'; error: string } & RunEnd)
  | { type: 'tick-missed'; schedule: string; tick: string; reason: 'late' | 'running' }
  /** The job is paused, or was when the tick was due. */
  | { type: 'tick-paused'; schedule: string; tick: string }
  | { type: 'member-joined'; group: string; member: string }
  | { type: 'member-left'; group: string; member: string; confirmed: boolean }
  | { type: 'membership-lost'; group: string; member: string; reason: string }
  /** `members` is their number. `joined` and `left` are ids. */
  | {
      type: 'group-changed';
      group: string;
      members: number;
      joined: readonly string[];
      left: readonly string[];
    }
  /** This member has `assigned` of `count` shards. */
  | { type: 'shards-assigned'; shards: string; members: number; assigned: number; count: number }
  | { type: 'shard-started'; shards: string; shard: number; fence: bigint }
  | { type: 'shard-ended'; shards: string; shard: number; reason: string }
  | { type: 'shard-failed'; shards: string; shard: number; error: string; retryInMs: number };

interface RunEnd {
  schedule: string;
  tick: string;
  attempt: string;
  outcome: 'done' | 'stopped' | 'failed' | 'timed-out' | 'lost';
  ranMs: number;
  confirmed: boolean;
}

/** Receives all events. If it throws or rejects, the error is logged and has no other effect. */
export type Observer = (event: LeaseholdEvent) => void;
