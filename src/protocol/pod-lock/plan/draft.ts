import type { Lease } from '../../lease.ts';
import type { LockRecord } from '../../record.ts';
import type { RecordChange } from '../../settle.ts';
import type { EntryPod } from '../entry.ts';
import type { JobName, LockingJob } from '../job.ts';
import type { LockingPod, WaitingPod } from '../locking-pod.ts';
import type { PodReleaseReason } from '../release-rules.ts';
import { jobKey, type Facts, type JobReading, type TimeoutCause } from './facts.ts';

/** A request that does not change the record. The steps of one plan can be sent in any order. */
export type Step =
  | { readonly type: 'read-record' }
  | { readonly type: 'read-job'; readonly job: JobName }
  | { readonly type: 'admit' | 'add-finalizer'; readonly pod: LockingPod }
  | { readonly type: 'create-session'; readonly pod: WaitingPod }
  | { readonly type: 'begin-job'; readonly pod: WaitingPod; readonly job: LockingJob }
  | { readonly type: 'ungate'; readonly pod: LockingPod; readonly fence: bigint }
  | Timeout;

export interface Timeout {
  readonly type: 'fail-job' | 'skip-job';
  readonly pod: WaitingPod;
  readonly job: LockingJob;
  readonly cause: TimeoutCause;
}

/** A compare-and-swap on the record. */
export type RecordWrite =
  | {
      readonly type: 'store-token' | 'join' | 'create' | 'enqueue';
      readonly lease: Lease;
      readonly added: readonly WaitingPod[];
    }
  | {
      readonly type: 'settle';
      readonly record: LockRecord;
      readonly change: RecordChange;
      readonly released: readonly { readonly pod: EntryPod; readonly reason: PodReleaseReason }[];
    };

/** Jobs are not watched, so a Pod that its Job's state holds back is checked again after this time. */
export const JOB_RECHECK_MS = 5_000;

/** Collects the output of the rules. A rule that lacks a fact asks for it, and decides in the next plan. */
export class Draft {
  readonly facts: Facts;
  readonly steps: Step[] = [];
  readonly writes: RecordWrite[] = [];
  readonly delayed: string[] = [];
  requeueAt = Infinity;

  constructor(facts: Facts) {
    this.facts = facts;
  }

  requeueBy(...times: (number | undefined)[]): void {
    for (const at of times) this.requeueAt = Math.min(this.requeueAt, at ?? Infinity);
  }

  isFresh({ at }: { readonly at: number }, maxAgeMs: number): boolean {
    return at >= this.facts.startedAt || at + maxAgeMs > this.facts.startedAt;
  }

  /** Returns a fresh reading of the Job, or asks for one. */
  read(job: JobName, maxAgeMs = 0): JobReading | undefined {
    const reading = this.facts.jobs.get(jobKey(job));
    if (reading && this.isFresh(reading, reading.state === 'unreadable' ? 0 : maxAgeMs))
      return reading;
    this.steps.push({ type: 'read-job', job });
    return undefined;
  }

  /** Like {@link read}, and plans again when the reading expires. */
  poll(job: JobName, intervalMs: number): JobReading | undefined {
    const reading = this.read(job, intervalMs);
    this.requeueBy(reading && reading.at + intervalMs);
    return reading;
  }
}
