// `docs/reference.md` has the same order.
export { connect } from './api/connect.ts';
export type { ConnectOptions } from './api/options.ts';
export type { KubeConfigLike } from './cluster/access/kubeconfig-like.ts';
export { Leasehold } from './api/leasehold.ts';
export type { Lock, LockOptions, AcquireOptions, TryOptions, ReleaseRequest } from './lock/lock.ts';
export type { Held } from './lock/held.ts';
export type { DetectDeadlock } from './lock/until-held.ts';
export type { ReadWriteLock } from './lock/read-write-lock.ts';
export type {
  Semaphore,
  SemaphoreOptions,
  PermitOptions,
  TryPermitOptions,
} from './lock/semaphore.ts';
export type { LockAll } from './lock/lock-all.ts';
export type { HeldAll } from './lock/held-all.ts';
export type { Status, StatusEntry, StatusOptions } from './formats/status.ts';
export type { LockServer } from './lock-server/client/lock-server.ts';
export type { Election } from './election/election.ts';
export type { ElectionOptions, StandOptions, CampaignOptions } from './election/options.ts';
export type { Leadership } from './election/term.ts';
export type { Leader } from './election/observe.ts';
export type { Candidate } from './formats/candidates.ts';
export type { ScheduledJob } from './schedule/job.ts';
export type { OnceOptions } from './schedule/options.ts';
export type { ScheduledRun } from './schedule/live-run.ts';
export type { PauseOptions, RunOptions, RunResult } from './schedule/job.ts';
export type { Shards, ShardsOptions, ShardsRunOptions } from './teams/shards.ts';
export type { ShardWork, OwnedShard } from './teams/tending.ts';
export type { Group, JoinOptions, ObserveOptions } from './teams/group.ts';
export type { Membership } from './teams/member.ts';
export type { Member, GroupState } from './teams/member.ts';
export type { Counter } from './state/counter.ts';
export type { Latch, LatchOptions } from './state/latch.ts';
export type { Barrier, BarrierOptions } from './state/barrier.ts';
export type { WaitOptions } from './state/patience.ts';
export type { Ended } from './base/work-result.ts';
export type { Duration } from './base/duration.ts';
export type { Metadata } from './formats/metadata.ts';
export { LeaseholdError, isLeaseholdError } from './base/errors.ts';
export type { LeaseholdErrorCode } from './base/errors.ts';
export type { LeaseholdEvent, Observer } from './base/events.ts';
export type { EventLogger } from './api/log.ts';
