import { mayRun, namesOf, type ModelCluster } from './cluster.ts';
import type { Workload } from './history.ts';
import { Violation } from './violation.ts';

/** For this long, a Job with `scope: job` keeps its lock without a Pod. */
const JOB_IDLE_MS = 660_000;

/** Checks that holders never exceed the permits. It judges by what may run, and never reads a Lease. */
export class ExclusionCheck {
  readonly #cluster: ModelCluster;
  /** The Jobs that must keep their lock between Pods, and when they last had one. */
  readonly #ranAt = new Map<Workload, number>();

  constructor(cluster: ModelCluster) {
    this.#cluster = cluster;
  }

  check(): void {
    const { pods, jobs, now } = this.#cluster;
    const running = [...pods.values()].filter(mayRun).map(({ workload }) => workload);
    for (const workload of running) if (workload.hasJobScope) this.#ranAt.set(workload, now);
    for (const [workload, at] of this.#ranAt) {
      if (!jobs.get(workload.name)?.isActive || now - at >= JOB_IDLE_MS)
        this.#ranAt.delete(workload);
    }
    const all = [...running, ...[...this.#ranAt.keys()].filter((one) => !running.includes(one))];
    for (const workload of all) {
      const holders = all.filter(({ lock }) => lock === workload.lock);
      if (!mayHold(workload, holders)) throw new Violation(`too many holders: ${namesOf(holders)}`);
    }
  }
}

/** @param holders - has a workload once for each of its Pods */
function mayHold(workload: Workload, holders: readonly Workload[]): boolean {
  const { hasJobScope, permits, parallelism, isReader } = workload;
  const own = holders.filter((one) => one === workload).length;
  if (hasJobScope && own > (permits === undefined ? parallelism : 1)) return false;
  if (permits !== undefined) return holders.length <= permits;
  if (isReader) return holders.every((one) => one.isReader);
  return holders.length === (hasJobScope ? own : 1);
}
