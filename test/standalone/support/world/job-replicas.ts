import { onTestFinished } from 'vitest';
import {
  untilAborted,
  type JobOptions,
  type JobStatus,
  type LeaseholdEvent,
  type ScheduledJob,
  type ScheduledRun,
} from '../../../../src/index.ts';
import { needsAttention } from '../../../../src/diagnosis/problem.ts';
import { Diagnosis, type LeaseProblem } from '../../../../src/inspect/diagnosis.ts';
import { factsOf } from '../../../../src/inspect/facts.ts';
import { Snapshot } from '../../../../src/inspect/snapshot.ts';
import type { Lease } from '../../../../src/protocol/lease.ts';
import { parseSchedule, type ScheduleRecord } from '../../../../src/protocol/schedule.ts';
import { TestCluster, type TestProcess } from '../../../../src/testing/index.ts';
import { pause } from '../../../../src/util/clock.ts';

interface ReplicaOptions extends Partial<JobOptions> {
  readonly ttl?: number;
  /** Makes each run last until its signal aborts. */
  readonly isSlow?: boolean;
  /** The work of a run, after its tick was noted. */
  readonly work?: (run: ScheduledRun, sleep: (ms: number) => Promise<void>) => unknown;
}

interface Replica {
  readonly process: TestProcess;
  readonly job: ScheduledJob;
  readonly work: (run: ScheduledRun) => Promise<void>;
}

/** The replicas of a job that runs at 1:00 each night. Times are the day of the month and the time: `01T01:00`. */
export class JobReplicas {
  readonly cluster = new TestCluster();
  /** The tick of each try that has started. */
  readonly ticks: string[] = [];
  readonly #clock = this.cluster.process('clock').leasehold.clock;
  readonly #defaults: ReplicaOptions;
  readonly #processes: TestProcess[] = [];

  constructor(defaults: ReplicaOptions = {}) {
    this.#defaults = defaults;
    onTestFinished(() => this.cluster[Symbol.asyncDispose]());
  }

  create(overrides: ReplicaOptions = {}): Replica {
    const { ttl = 300_000, isSlow, work: act, ...options } = { ...this.#defaults, ...overrides };
    const process = this.cluster.process(`replica${this.#processes.length + 1}`, { ttl });
    this.#processes.push(process);
    const nightly = options.every === undefined && { cron: '0 1 * * *' };
    const job = process.leasehold.job('report', { ...nightly, atMost: '10m', ...options });
    const work = async (run: ScheduledRun): Promise<void> => {
      const { tick, signal } = run;
      this.ticks.push(tick.toISOString().slice(8, 16));
      if (isSlow) await untilAborted(signal);
      await act?.(run, (ms) => pause(process.leasehold.clock, ms));
    };
    return { process, job, work };
  }

  start(overrides?: ReplicaOptions): Replica {
    const replica = this.create(overrides);
    void replica.job.run(replica.work);
    return replica;
  }

  async stop({ process }: Replica): Promise<void> {
    await this.cluster.settled(process.leasehold.close());
  }

  /** A rolling update, in which both replicas overlap for 10 s. */
  async replace(old: Replica, overrides?: ReplicaOptions): Promise<Replica> {
    const next = this.start(overrides);
    await this.cluster.advance('10s');
    await this.stop(old);
    await this.cluster.advance('10s');
    return next;
  }

  async advanceTo(time: string): Promise<void> {
    await this.cluster.advance(Date.parse(`2026-01-${time}Z`) - this.#clock.wall());
  }

  /** The events of all replicas that report a lost run, a missed tick or an expired trigger. */
  losses(): LeaseholdEvent[] {
    const events = this.#processes.flatMap((process) => process.events);
    return events.filter(({ type }) =>
      ['run-failed', 'tick-missed', 'trigger-expired'].includes(type),
    );
  }

  record(): ScheduleRecord {
    return parseSchedule(this.cluster.handler.store.get('leases', 'default/report') as Lease);
  }

  /** What `doctor`, `describe` and the dashboard see. The job is the first Lease. */
  snapshot(): Snapshot {
    const { lease, run } = this.record();
    const session = run && this.cluster.handler.store.get('leases', `default/${run.session}`);
    const leases = session ? [lease, session as Lease] : [lease];
    return new Snapshot(leases.map(factsOf), this.#clock.wall());
  }

  problems(): LeaseProblem[] {
    const snapshot = this.snapshot();
    return snapshot.facts
      .slice(0, 1)
      .flatMap((job) => new Diagnosis(snapshot).of(job))
      .filter(needsAttention);
  }

  /** The job's status, as a new process reads it. */
  status(): Promise<JobStatus> {
    return this.cluster.settled(this.create().job.status());
  }

  /** The unfinished ticks, such as `01T01:00 missed`, the latest first. */
  async unfinished(): Promise<string[]> {
    const { unfinishedTicks } = await this.status();
    return unfinishedTicks.map(({ tick, outcome }) => `${tick.slice(8, 16)} ${outcome}`);
  }
}
