import { deadlineOf, MARGIN_MS } from './check-deadlines.ts';
import { isActive, isWaiting, mayRun, type ModelCluster, type ModelPod } from './cluster.ts';
import { Tolerance } from './violation.ts';

/** The longest time that a Pod keeps its lock after a forced deletion. */
const UNCONFIRMED_MS = 330_000;

/** Checks that a healthy operator leaves no lock blocked or unused, and no Job waiting beyond its `max-wait`. */
export class ProgressCheck {
  readonly #cluster: ModelCluster;
  readonly #tolerance: Tolerance;

  constructor(cluster: ModelCluster) {
    const { profile } = cluster.history;
    this.#cluster = cluster;
    // After a fault, the operator may still be in a backoff.
    this.#tolerance = new Tolerance(profile === 'faults' || profile === 'burst' ? 70_000 : 15_000);
  }

  check(healthySince: number): void {
    const { now } = this.#cluster;
    this.#tolerance.check(now < healthySince ? [] : this.#breaches(healthySince), now);
  }

  #breaches(healthySince: number): string[] {
    const { locks, pods } = this.#cluster;
    const holders = [...locks.values()].flatMap((lock) => lock.holders);
    const waiters = [...pods.values()].filter((pod) => isWaiting(pod) && !holders.includes(pod));
    return [
      ...holders
        .filter((pod) => !this.#mayKeepLock(pod, healthySince))
        .map(({ name }) => `Pod ${name} blocks the lock, but does not run`),
      ...waiters
        .filter((pod) => this.#canStart(pod) && this.#isFreeFor(pod))
        .map(({ name }) => `Pod ${name} waits for a free lock`),
      ...waiters
        .filter((pod) => this.#mustTimeOut(pod))
        .map(({ name }) => `Pod ${name} waits beyond its max-wait`),
    ];
  }

  #mayKeepLock(pod: ModelPod, healthySince: number): boolean {
    const { jobs, now } = this.#cluster;
    const { workload, forcedAt } = pod;
    if (mayRun(pod)) return true;
    if (isWaiting(pod)) return this.#wasBlockedAfterGrant(pod, healthySince);
    // A Pod may also vanish unobserved during a fault. A new operator counts the time again.
    const isUnconfirmed = forcedAt !== undefined || (pod.isGone && healthySince > 0);
    if (isUnconfirmed && now < Math.max(pod.stored.deletedAt ?? 0, healthySince) + UNCONFIRMED_MS)
      return true;
    return workload.hasJobScope && jobs.get(workload.name)?.isActive === true;
  }

  /** A gated holder is never removed, because its ungating may be in flight. Only a remedy ends this state. */
  #wasBlockedAfterGrant(
    { orphanedAt = 0, rejectedAt = 0, grantedAt = 0 }: ModelPod,
    healthySince: number,
  ): boolean {
    const blockedAt = Math.max(orphanedAt, rejectedAt);
    const staleMs = healthySince > blockedAt ? 90_000 : 4_000;
    return blockedAt > grantedAt - staleMs;
  }

  #canStart({ workload, stored, rejectedAt }: ModelPod): boolean {
    if (rejectedAt !== undefined || stored.otherGates.length > 0) return false;
    const needsJob = workload.hasJobScope || workload.maxWaitSeconds !== undefined;
    return !needsJob || this.#cluster.jobs.get(workload.name)?.isActive === true;
  }

  #isFreeFor({ workload }: ModelPod): boolean {
    const { holders = [] } = this.#cluster.locks.get(workload.lock) ?? {};
    const own = holders.filter((pod) => pod.workload === workload);
    if (workload.hasJobScope && own.length > 0)
      return own.every(({ stored }) => stored.end === 'proven' && stored.deletedAt === undefined);
    return holders.length < (workload.permits ?? 1);
  }

  #mustTimeOut(waiter: ModelPod): boolean {
    const { jobs, locks, now } = this.#cluster;
    const { workload } = waiter;
    const { holders = [] } = locks.get(workload.lock) ?? {};
    // A Job gets the margin if its obstacle may end soon.
    const isHeldFirmly =
      this.#canStart(waiter) &&
      holders.every(
        (pod) =>
          isActive(pod) &&
          (pod.orphanedAt !== undefined || jobs.get(pod.workload.name)?.isActive !== false),
      );
    const isLate = now > deadlineOf(waiter) + (isHeldFirmly ? 0 : MARGIN_MS);
    const wasGranted = this.#cluster.podsOf(workload).some((pod) => pod.grantedAt !== undefined);
    return isLate && !wasGranted && jobs.get(workload.name)?.isActive === true;
  }
}
