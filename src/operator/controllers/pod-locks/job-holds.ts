import type { Entry } from '../../../protocol/entry.ts';
import { microTime, type Lease } from '../../../protocol/lease.ts';
import type { Newcomer } from '../../../protocol/pod-lock/enqueue.ts';
import { podOfEntry } from '../../../protocol/pod-lock/entry.ts';
import {
  freeJobPlaces,
  jobHolds,
  joinedLease,
  mayJoin,
  type JobHold,
} from '../../../protocol/pod-lock/job-hold.ts';
import type { LockingJob } from '../../../protocol/pod-lock/job.ts';
import { MAX_JOB_IDLE_MS } from '../../../protocol/pod-lock/release-rules.ts';
import type { LockRecord } from '../../../protocol/record.ts';
import type { Context } from '../../context.ts';
import type { HoldEnds } from './hold-ends.ts';
import { readJob } from './job-api.ts';

/** The Job controller reports a Job's end about a second after its last Pod. A longer gap is a backoff. */
const POLL = { earlyMs: 250, earlyForMs: 3_000, lateMs: 2_000 };

/** A hold whose Pods have all ended. Times are on the operator's monotonic clock. */
interface IdleHold {
  readonly since: number;
  pollAt: number;
  isJobOver: boolean;
}

/**
 * Extends the holds of Pods to their Jobs, in one lock. Only {@link HoldEnds} decides that a Pod has ended, so the state
 * of a Job can only delay a release.
 */
export class JobHolds {
  readonly #context: Context;
  readonly #ends: HoldEnds;
  /** By the id of the entry that keeps the lock. */
  readonly #idle = new Map<string, IdleHold>();

  constructor(context: Context, ends: HoldEnds) {
    this.#context = context;
    this.#ends = ends;
  }

  /** The entries that must outlast their Pods: one for each Job that may still create a Pod. */
  keptEntries(record: LockRecord | undefined): Entry[] {
    return this.#idleHolds(record)
      .map(({ entries: [entry] }) => entry)
      .filter((entry) => !this.#idle.get(entry.id)?.isJobOver && !this.hasExpired(entry));
  }

  /** Whether the entry's unfinished Job has had no Pod for too long. */
  hasExpired({ id }: Entry): boolean {
    const { since = Infinity, isJobOver = false } = this.#idle.get(id) ?? {};
    return !isJobOver && this.#context.clock.now() - since >= MAX_JOB_IDLE_MS;
  }

  /** Makes the next {@link observe} read every idle Job. */
  invalidate(): void {
    for (const idle of this.#idle.values()) idle.pollAt = -Infinity;
  }

  /** Polls the Jobs that hold the lock without a Pod. */
  async observe(record: LockRecord | undefined): Promise<void> {
    const holds = this.#idleHolds(record);
    for (const id of this.#idle.keys()) {
      if (!holds.some(({ entries }) => entries[0].id === id)) this.#idle.delete(id);
    }
    await Promise.all(holds.map((hold) => this.#poll(hold)));
  }

  nextDeadline(record: LockRecord | undefined): number {
    const now = this.#context.clock.now();
    return Math.min(
      ...this.#idleHolds(record).map(({ entries }) => this.#idle.get(entries[0].id)?.pollAt ?? now),
    );
  }

  /**
   * False until the Job's first Pod is ungated, and while one of its Pods is being deleted: a replacement must not run
   * beside the Pod that it replaces.
   */
  acceptsPods({ entries }: JobHold): boolean {
    return entries.every((entry) => {
      if (this.#hasEnded(entry)) return true;
      const { uid = '', hasJoined = false } = podOfEntry(entry) ?? {};
      const pod = this.#context.lockingPods.get(uid);
      if (!pod || pod.end !== undefined || pod.deletionDeadline !== undefined) return false;
      return entry.fence !== undefined && (hasJoined || !pod.isGated);
    });
  }

  freePlaces(record: LockRecord, hold: JobHold, job: LockingJob): number {
    if (!job.isActive || !this.acceptsPods(hold)) return 0;
    return freeJobPlaces(record, hold, hold.entries.filter(this.#hasEnded), job.parallelism);
  }

  /** Returns the Lease with as many of the Job's Pods as may join its hold; undefined if none may. */
  joined(record: LockRecord, job: LockingJob, candidates: readonly Newcomer[]): Lease | undefined {
    const hold = jobHolds(record).find(
      (one) => one.job.uid === job.uid && one.job.namespace === job.namespace,
    );
    if (!hold) return undefined;
    const newcomers = candidates
      .filter(({ pod }) => mayJoin(record, hold, pod))
      .slice(0, this.freePlaces(record, hold, job));
    if (newcomers.length === 0) return undefined;
    const ended = hold.entries.filter(this.#hasEnded);
    return joinedLease(record, hold, { ended, newcomers }, microTime(this.#context.clock.wall()));
  }

  readonly #hasEnded = (entry: Entry): boolean => this.#ends.reasonFor(entry) !== undefined;

  #idleHolds(record: LockRecord | undefined): JobHold[] {
    if (!this.#context.jobLocks) return [];
    return jobHolds(record).filter(({ entries }) => entries.every(this.#hasEnded));
  }

  async #poll({ job, entries: [{ id }] }: JobHold): Promise<void> {
    const { clock, requests } = this.#context;
    const now = clock.now();
    const idle = this.#idle.get(id) ?? { since: now, pollAt: now, isJobOver: false };
    this.#idle.set(id, idle);
    if (now < idle.pollAt) return;
    idle.pollAt = now + (now - idle.since < POLL.earlyForMs ? POLL.earlyMs : POLL.lateMs);
    idle.isJobOver = !(await readJob(requests, job))?.isActive;
  }
}
