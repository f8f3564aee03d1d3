import { onTestFinished } from 'vitest';
import { diagnoseJob, type ScheduleProblem } from '../../../../src/diagnosis/jobs.ts';
import {
  untilAborted,
  type JobOptions,
  type LeaseholdEvent,
  type ScheduledJob,
  type ScheduledRun,
} from '../../../../src/index.ts';
import type { Lease } from '../../../../src/protocol/lease.ts';
import { parseSchedule, type ScheduleRecord } from '../../../../src/protocol/schedule.ts';
import { TestCluster, type TestProcess } from '../../../../src/testing/index.ts';

interface ReplicaOptions extends Partial<JobOptions> {
  readonly ttl?: number;
  /** Makes each run last until its signal aborts. */
  readonly isSlow?: boolean;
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
    const { ttl = 300_000, isSlow, ...options } = { ...this.#defaults, ...overrides };
    const process = this.cluster.process(`replica${String(this.#processes.length + 1)}`, { ttl });
    this.#processes.push(process);
    const job = process.leasehold.job('report', { cron: '0 1 * * *', atMost: '10m', ...options });
    const work = async ({ tick, signal }: ScheduledRun): Promise<void> => {
      this.ticks.push(tick.toISOString().slice(8, 16));
      if (isSlow) await untilAborted(signal);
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

  /** The events of all replicas that report a lost run or a missed tick. */
  losses(): LeaseholdEvent[] {
    const events = this.#processes.flatMap((process) => process.events);
    return events.filter(({ type }) => type === 'run-failed' || type === 'tick-missed');
  }

  record(): ScheduleRecord {
    return parseSchedule(this.cluster.handler.store.get('leases', 'default/report') as Lease);
  }

  problems(): ScheduleProblem[] {
    const job = { namespace: 'default', name: 'report', unreadable: undefined };
    return diagnoseJob({ ...this.record(), ...job }, this.#clock.wall());
  }
}
