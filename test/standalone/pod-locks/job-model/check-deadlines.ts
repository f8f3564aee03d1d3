import { ACQUIRED_CONDITION } from '../../../../src/protocol/pod-lock/job.ts';
import { must } from '../../support/world/helpers.ts';
import { isWaiting, type ModelCluster, type ModelPod } from './cluster.ts';
import type { Workload } from './history.ts';
import { targetOf, type Write } from './operators.ts';
import { Violation } from './violation.ts';

/** The documented margin of 30 s. The Pod's creation and the API server's time are both truncated to seconds. */
export const MARGIN_MS = 32_000;
const BLAMES_OPERATOR = 'the operator was absent';

/** Checks that no Job starts late, and that each timeout has a true reason. */
export class DeadlineCheck {
  readonly #cluster: ModelCluster;
  readonly #begun = new Set<Workload>();
  readonly #timedOut = new Set<Workload>();
  /** When a Pod of each workload last waited behind another holder, a gate or a rejection. */
  readonly #blockedAt = new Map<Workload, number>();

  constructor(cluster: ModelCluster) {
    this.#cluster = cluster;
  }

  observe(): void {
    for (const pod of this.#cluster.pods.values()) {
      if (isWaiting(pod) && this.#isBlocked(pod))
        this.#blockedAt.set(pod.workload, this.#cluster.now);
    }
  }

  /** A Job begins with the condition `LockAcquired`. An outage after that write may delay the ungating without limit. */
  checkWrite({ request, sentAt }: Write): void {
    const { name } = targetOf(request);
    const job = this.#cluster.jobs.get(name);
    if (job?.has(ACQUIRED_CONDITION) && !this.#begun.has(job.workload)) {
      this.#begun.add(job.workload);
      const granted = this.#cluster
        .podsOf(job.workload)
        .filter((pod) => pod.grantedAt !== undefined);
      if (!granted.some((pod) => sentAt <= deadlineOf(pod) + MARGIN_MS))
        throw new Violation(`Job ${name} began after its max-wait and the margin`);
      if (this.#timedOut.has(job.workload))
        throw new Violation(`Job ${name} began after it had timed out`);
    }
    const pod = this.#cluster.pods.get(name);
    if (pod?.workload.maxWaitSeconds === undefined || pod.stored.isGated) return;
    if (!this.#begun.has(pod.workload))
      throw new Violation(`Pod ${name} was ungated, but its Job has not begun`);
  }

  checkTimeout(name: string, message: string, healthySince: number): void {
    const { workload } = must(this.#cluster.jobs.get(name));
    const violation = (text: string): Violation =>
      new Violation(`Job ${name} timed out ${text}: ${message}`);
    const deadline = Math.min(...this.#cluster.podsOf(workload).map(deadlineOf));
    this.#timedOut.add(workload);
    if (this.#begun.has(workload)) throw violation('after it had begun');
    if (this.#cluster.now < deadline) throw violation('early');

    const hadFault = healthySince > 0;
    const blockedAt = this.#blockedAt.get(workload) ?? 0;
    const isOperatorBlamed = message.includes(BLAMES_OPERATOR);
    if (hadFault && isOperatorBlamed) return;
    if (blockedAt < deadline - 2_000) throw violation('on a free lock');
    if (isOperatorBlamed) throw violation('with a false reason');
  }

  #isBlocked({ workload, stored, rejectedAt }: ModelPod): boolean {
    if (stored.otherGates.length > 0 || rejectedAt !== undefined) return true;
    const { holders = [], queue = [] } = this.#cluster.locks.get(workload.lock) ?? {};
    const others = [...holders, ...queue].filter((pod) => pod.workload !== workload);
    if (workload.isReader) return others.some((pod) => !pod.workload.isReader);
    return others.length >= (workload.permits ?? 1);
  }
}

export function deadlineOf({ createdAt, workload }: ModelPod): number {
  return createdAt + (workload.maxWaitSeconds ?? Infinity) * 1_000;
}
