import {
  jobHolds,
  leaseWithJobToken,
  mayJoin,
  type JobHold,
} from '../../../protocol/pod-lock/job-hold.ts';
import type { WaitingPod } from '../../../protocol/pod-lock/locking-pod.ts';
import type { LockRecord } from '../../../protocol/record.ts';
import type { Context } from '../../context.ts';
import { JOB_RECHECK_MS, readJob } from './job-api.ts';
import type { JobHolds } from './job-holds.ts';
import type { KnownRecord } from './known-record.ts';
import type { PodSelector } from './pod-selector.ts';
import type { PodSessions } from './pod-sessions.ts';
import type { Arrival } from './waiting-pods.ts';

/** The most Pods that join their Job in one write. The guard's cost grows with each new entry. */
const MAX_JOINS = 8;

interface JoinDeps {
  readonly known: KnownRecord;
  readonly holds: JobHolds;
  readonly selector: PodSelector;
  readonly sessions: PodSessions;
  /** Reports a failure on the Pod instead of throwing, so that one Job cannot block the others. */
  readonly attempt: (step: () => Promise<void>, affected: WaitingPod) => Promise<unknown>;
}

/** Makes holders of the waiting Pods whose Job already holds the lock. */
export class JobJoins {
  readonly #context: Context;
  readonly #deps: JoinDeps;

  constructor(context: Context, deps: JoinDeps) {
    this.#context = context;
    this.#deps = deps;
  }

  /** @returns when to run again, even if nothing changes; Infinity for never */
  async run(): Promise<number> {
    const { known, holds, selector, attempt } = this.#deps;
    if (!this.#context.jobLocks) return Infinity;
    await known.replace(leaseWithJobToken);
    const deadlines: number[] = [];
    for (const hold of jobHolds(known.record)) {
      const { record } = known;
      if (!record || !holds.acceptsPods(hold)) continue;
      const { arrivals, retryAt } = await selector.select(MAX_JOINS, (pod) =>
        mayJoin(record, hold, pod),
      );
      deadlines.push(retryAt);
      const [first] = arrivals;
      if (!first) continue;
      await attempt(() => this.#join(record, hold, arrivals), first.pod);
      deadlines.push(this.#context.clock.now() + JOB_RECHECK_MS);
    }
    return Math.min(...deadlines);
  }

  async #join(before: LockRecord, hold: JobHold, arrivals: readonly Arrival[]): Promise<void> {
    const { known, holds, selector, sessions } = this.#deps;
    const job = await readJob(this.#context.requests, hold.job);
    if (!job) return;
    const newcomers = await sessions.newcomers(
      arrivals.slice(0, holds.freePlaces(before, hold, job)),
    );
    if (!(await known.replace((record) => holds.joined(record, job, newcomers)))) return;
    for (const { pod } of newcomers) selector.queued(pod);
  }
}
