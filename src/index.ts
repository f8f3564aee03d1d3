// Keep the exports in the same order as in `docs/reference/library.md`.
export { connect } from './client/connect.ts';
export type { ConnectOptions } from './client/options.ts';
export type { KubeConfigLike } from './kube/config/kubeconfig-like.ts';
export { Leasehold } from './client/leasehold.ts';
export type { Lock } from './primitives/hold/lock.ts';
export type {
  LockOptions,
  AcquireOptions,
  TryOptions,
  TryResult,
  ReleaseRequest,
  DetectDeadlock,
} from './primitives/hold/options.ts';
export type { Held } from './primitives/hold/held.ts';
export type { ReadWriteLock } from './primitives/hold/read-write-lock.ts';
export type { Semaphore } from './primitives/hold/semaphore.ts';
export type {
  SemaphoreOptions,
  PermitOptions,
  TryPermitOptions,
} from './primitives/hold/options.ts';
export type { LockAll } from './primitives/hold/lock-all.ts';
export type { HeldAll } from './primitives/hold/held-all.ts';
export type {
  JobRunStatus,
  JobStatus,
  QueuedTickStatus,
  UnfinishedTick,
  Status,
  StatusEntry,
  StatusOptions,
} from './protocol/status.ts';
export type { LockServer } from './lock-server/client/lock-server.ts';
export type { Election } from './primitives/election/election.ts';
export type {
  ElectionOptions,
  StandOptions,
  CampaignOptions,
} from './primitives/election/options.ts';
export type { Leadership } from './primitives/election/term.ts';
export type { Leader } from './primitives/election/observe.ts';
export type { Candidate } from './protocol/candidates.ts';
export type { ScheduledJob } from './primitives/schedule/job.ts';
export type { JobOptions } from './primitives/schedule/options.ts';
export type { ScheduledRun } from './primitives/schedule/live-run.ts';
export type {
  PauseOptions,
  RunOptions,
  RunResult,
  TriggerOptions,
  WithdrawOptions,
} from './primitives/schedule/job.ts';
export type { Shards, ShardsOptions, ShardsRunOptions } from './primitives/shards/shards.ts';
export type { ShardWork, OwnedShard } from './primitives/shards/shard-worker.ts';
export type { Group, JoinOptions, ObserveOptions } from './primitives/group/group.ts';
export type { Membership } from './primitives/group/member.ts';
export type { Member, GroupState } from './primitives/group/member.ts';
export type { Counter } from './primitives/state/counter.ts';
export type { Latch, LatchOptions } from './primitives/state/latch.ts';
export type { Barrier, BarrierOptions } from './primitives/state/barrier.ts';
export type { WaitOptions } from './primitives/state/deadline.ts';
export { untilAborted } from './util/abort.ts';
export type { Ended } from './callbacks/work-result.ts';
export type { Duration } from './util/duration.ts';
export type { Metadata } from './protocol/metadata.ts';
export { LeaseholdError, isLeaseholdError } from './util/errors.ts';
export type { LeaseholdErrorCode } from './util/errors.ts';
export type { ApiHealth, LeaseholdEvent, Observer } from './util/events.ts';
export type { EventLogger } from './client/log.ts';
