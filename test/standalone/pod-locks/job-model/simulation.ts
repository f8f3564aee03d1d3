import { seedOf } from '../../../../harness/util/random.ts';
import { SeededRandom } from '../../../../harness/util/seeded-random.ts';
import { DeadlineCheck } from './check-deadlines.ts';
import { carryOutRemedies, DiagnosisCheck } from './check-diagnosis.ts';
import { ExclusionCheck } from './check-exclusion.ts';
import { ProgressCheck } from './check-progress.ts';
import { isActive, isUnfinished, ModelCluster } from './cluster.ts';
import { HISTORY_MS, randomHistory, type Action, type Profile, type Workload } from './history.ts';
import { JobController } from './job-controller.ts';
import { ModelJob } from './job.ts';
import { syncPod } from './kubelet.ts';
import { Operators, targetOf, type Write } from './operators.ts';
import { Violation } from './violation.ts';

/** If no Pod changes for this long, a user steps in. It exceeds each wait that ends by itself, except for a Job's. */
const STALL_MS = 420_000;
/** A remedy must change a Pod within this time. */
const REMEDY_MS = 120_000;
const MAX_DURATION_MS = 3 * 3_600_000;

export interface Result {
  readonly violation: string | undefined;
  readonly trace: readonly string[];
}

/** Runs the history of a seed until all work is done, or an invariant is violated. */
export async function simulate(profile: Profile, seed: number): Promise<Result> {
  const random = new SeededRandom(seedOf(profile, seed));
  const cluster = new ModelCluster(randomHistory(profile, random), random, seed);
  try {
    await new Simulation(cluster).run();
    return { violation: undefined, trace: cluster.trace };
  } catch (error) {
    cluster.log(String(error));
    return { violation: String(error), trace: cluster.trace };
  }
}

class Simulation {
  readonly #cluster: ModelCluster;
  readonly #operators: Operators;
  readonly #exclusion: ExclusionCheck;
  readonly #progress: ProgressCheck;
  readonly #deadlines: DeadlineCheck;
  readonly #diagnosis: DiagnosisCheck;
  readonly #controllers: JobController[] = [];
  readonly #writesSeen = new Map<Action, number>();
  #remediedAt = 0;

  constructor(cluster: ModelCluster) {
    this.#cluster = cluster;
    this.#exclusion = new ExclusionCheck(cluster);
    this.#progress = new ProgressCheck(cluster);
    this.#deadlines = new DeadlineCheck(cluster);
    this.#diagnosis = new DiagnosisCheck(cluster);
    this.#operators = new Operators(cluster, (write) => this.#onWrite(write));
  }

  async run(): Promise<void> {
    const cluster = this.#cluster;
    const { time, random, now: startedAt } = cluster;
    this.#scheduleHistory();
    time.afterStep(() => this.#readReports());
    for (let tick = 1; cluster.now < startedAt + HISTORY_MS || !this.#isDone(); tick += 1) {
      await time.advance(random.between(500, 1_500));
      this.#observe();
      for (const controller of this.#controllers) controller.sync();
      for (const pod of cluster.pods.values()) syncPod(cluster, pod);
      this.#observe();
      this.#progress.check(this.#operators.healthySince);
      if (tick % 5 === 0) this.#diagnosis.check(this.#operators.healthySince);
      this.#remedyStall();
      if (cluster.now > startedAt + MAX_DURATION_MS) throw new Violation('the work never ends');
    }
  }

  #scheduleHistory(): void {
    const { time, history } = this.#cluster;
    this.#cluster.log(`writes take ${history.writeMs} ms; the quota is ${history.podQuota} Pods`);
    for (const workload of history.workloads)
      time.schedule(workload.at, () => this.#create(workload));
    for (const fault of history.faults)
      time.schedule(fault.at, () => this.#operators.inject(fault));
    for (const action of history.actions) {
      if ('at' in action.trigger) time.schedule(action.trigger.at, () => this.#act(action));
    }
  }

  #create(workload: Workload): void {
    this.#cluster.log(`create ${JSON.stringify(workload)}`);
    if (workload.kind === 'pod') {
      this.#cluster.createPod(workload);
      return;
    }
    const job = new ModelJob(workload);
    this.#cluster.jobs.set(workload.name, job);
    this.#controllers.push(new JobController(this.#cluster, job));
  }

  #act({ kind, workload }: Action): void {
    const cluster = this.#cluster;
    const job = cluster.jobs.get(workload.name);
    const pod = cluster.podsOf(workload).find(isActive);
    cluster.log(`action on ${workload.name}: ${kind}`);
    switch (kind) {
      case 'evict':
        if (pod) cluster.removePod(pod);
        break;
      case 'force':
        if (!pod) break;
        pod.forcedAt = cluster.now;
        cluster.removePod(pod, 0);
        break;
      case 'reject':
        if (pod) pod.rejectedAt ??= cluster.now;
        break;
      case 'suspend':
        if (!job) break;
        job.isSuspended = true;
        cluster.time.schedule(cluster.random.pick([400, 5_000, 50_000]), () => {
          cluster.log(`action on ${workload.name}: resume`);
          job.isSuspended = false;
        });
        break;
      case 'Background':
      case 'Foreground':
      case 'Orphan':
        job?.delete(kind, cluster.now);
    }
    this.#observe();
  }

  #onWrite(write: Write): void {
    const { method, path, body } = write.request;
    const { resource, name } = targetOf(write.request);
    if (resource === 'jobs') {
      const conditions = this.#cluster.jobs.get(name)?.status.conditions.map(({ type }) => type);
      this.#cluster.log(`${method} Job ${name}: [${String(conditions)}]`);
    }
    this.#observe();
    this.#deadlines.checkWrite(write);
    const words = `${path} ${JSON.stringify(body)}`.split(/\W/);
    for (const action of this.#cluster.history.actions) {
      if (!('afterWrites' in action.trigger) || !words.includes(action.workload.name)) continue;
      const count = (this.#writesSeen.get(action) ?? 0) + 1;
      this.#writesSeen.set(action, count);
      if (count === action.trigger.afterWrites) this.#act(action);
    }
  }

  #observe(): void {
    this.#exclusion.check();
    this.#deadlines.observe();
  }

  #readReports(): void {
    for (const report of this.#operators.takeReports()) {
      if (report.type === 'failed') {
        this.#cluster.log(`the operator failed to ${report.what}: ${String(report.error)}`);
        if (this.#cluster.history.profile === 'ordinary')
          throw new Violation('the operator reported a failure without a fault');
      } else if (report.type === 'job-timed-out') {
        this.#cluster.log(`Job ${report.job.name} ${report.message}`);
        this.#deadlines.checkTimeout(report.job.name, report.message, this.#operators.healthySince);
      }
    }
  }

  #remedyStall(): void {
    const { now, podsChangedAt } = this.#cluster;
    const quietSince = Math.max(podsChangedAt, this.#operators.healthySince);
    if (this.#remediedAt > quietSince) {
      if (now > this.#remediedAt + REMEDY_MS) throw new Violation('the remedy has no effect');
    } else if (now > quietSince + STALL_MS) {
      this.#remediedAt = now;
      carryOutRemedies(this.#cluster);
    }
  }

  #isDone(): boolean {
    const { pods, jobs, locks } = this.#cluster;
    return (
      ![...pods.values()].some(isUnfinished) &&
      [...jobs.values()].every((job) => !job.isActive && !job.isSuspended) &&
      [...locks.values()].every(({ holders, queue }) => holders.length + queue.length === 0)
    );
  }
}
