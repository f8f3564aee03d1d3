import {
  isActive,
  isUnfinished,
  TRACKING_FINALIZER,
  type ModelCluster,
  type ModelPod,
} from './cluster.ts';
import type { ModelJob } from './job.ts';

const POD_BACKOFF = { firstMs: 10_000, maxMs: 600_000 };
const API_BACKOFF = { firstMs: 1_000, maxMs: 60_000 };

/** What the Job controller and the garbage collector of Kubernetes do for one Job. */
export class JobController {
  readonly #cluster: ModelCluster;
  readonly #job: ModelJob;
  #failuresSinceSuccess = 0;
  #rejectedCreations = 0;
  #createAt = 0;

  constructor(cluster: ModelCluster, job: ModelJob) {
    this.#cluster = cluster;
    this.#job = job;
  }

  sync(): void {
    const job = this.#job;
    this.#collectGarbage();
    if (job.isGone || job.has('Failed') || job.has('Complete')) return;
    const pods = this.#cluster.dependentsOf(job);
    const active = pods.filter(isActive);
    for (const pod of pods) if (!isActive(pod)) this.#count(pod);
    job.status.active = active.length;
    if (job.status.failed > job.workload.backoffLimit) job.add('FailureTarget');

    if (job.has('FailureTarget')) {
      // This also applies to a terminating Job, unlike suspension.
      for (const pod of active) this.#cluster.removePod(pod);
      if (!pods.some(isUnfinished)) job.add('Failed');
    } else if (job.status.succeeded >= job.workload.completions && active.length === 0) {
      job.add('SuccessCriteriaMet');
      job.add('Complete');
    } else if (job.deletedAt === undefined) {
      if (job.isSuspended) this.#removeUncounted(active);
      else this.#createPods();
    }
  }

  /** A terminating Pod counts as failed at once, so its replacement may be created while it still runs. */
  #count(pod: ModelPod): void {
    if (!this.#untrack(pod)) return;
    if (pod.stored.phase === 'Succeeded') {
      this.#job.status.succeeded += 1;
      this.#failuresSinceSuccess = 0;
      this.#createAt = 0;
    } else {
      this.#job.status.failed += 1;
      this.#backOff(POD_BACKOFF, this.#failuresSinceSuccess);
      this.#failuresSinceSuccess += 1;
    }
  }

  #createPods(): void {
    const { workload, status } = this.#job;
    if (this.#cluster.now < this.#createAt) return;
    const wanted = Math.min(workload.parallelism, workload.completions - status.succeeded);
    for (let count = status.active; count < wanted; count += 1) {
      if (!this.#cluster.createPod(workload)) {
        this.#job.failedCreateAt = this.#cluster.now;
        this.#backOff(API_BACKOFF, this.#rejectedCreations);
        this.#rejectedCreations += 1;
        return;
      }
    }
    this.#rejectedCreations = 0;
  }

  #backOff({ firstMs, maxMs }: typeof POD_BACKOFF, earlierFailures: number): void {
    this.#createAt = this.#cluster.now + Math.min(maxMs, firstMs * 2 ** earlierFailures);
  }

  /** After a background deletion, the Pods stay for as long as a finalizer keeps their Job. */
  #collectGarbage(): void {
    const job = this.#job;
    const pods = this.#cluster.dependentsOf(job);
    if (job.isGone) {
      this.#removeUncounted(pods);
    } else if (pods.length === 0) {
      job.pendingPropagation = undefined;
    } else if (job.pendingPropagation === 'Foreground') {
      for (const pod of pods) this.#cluster.removePod(pod);
    } else if (job.pendingPropagation === 'Orphan') {
      for (const pod of pods) {
        pod.orphanedAt = this.#cluster.now;
        this.#cluster.patchPod(pod, { metadata: { ownerReferences: null } });
        this.#untrack(pod);
      }
    }
  }

  #removeUncounted(pods: readonly ModelPod[]): void {
    for (const pod of pods) {
      this.#untrack(pod);
      if (pod.stored.deletedAt === undefined) this.#cluster.removePod(pod);
    }
  }

  /** Returns false if the Pod had no tracking finalizer. */
  #untrack(pod: ModelPod): boolean {
    if (!pod.stored.finalizers.includes(TRACKING_FINALIZER)) return false;
    const finalizers = pod.stored.finalizers.filter((name) => name !== TRACKING_FINALIZER);
    this.#cluster.patchPod(pod, { metadata: { finalizers } });
    return true;
  }
}
