import { blockedRetry } from '../../../../src/diagnosis/pod-locks/blocked-retry.ts';
import { idleHolds } from '../../../../src/diagnosis/pod-locks/jobs.ts';
import type { PodLockProblem } from '../../../../src/diagnosis/pod-locks/kinds.ts';
import { must } from '../../support/world/helpers.ts';
import { isActive, mayRun, type ModelCluster } from './cluster.ts';
import { Tolerance, Violation } from './violation.ts';

/** Checks that ordinary states have no warning, and that each lasting warning is true. */
export class DiagnosisCheck {
  readonly #cluster: ModelCluster;
  readonly #tolerance: Tolerance;

  constructor(cluster: ModelCluster) {
    this.#cluster = cluster;
    this.#tolerance = new Tolerance(cluster.history.profile === 'faults' ? 70_000 : 4_000);
  }

  check(healthySince: number): void {
    const { now, history } = this.#cluster;
    const wrong = (now < healthySince ? [] : warningsOf(this.#cluster))
      .filter((problem) => history.profile === 'ordinary' || !this.#isTrue(problem))
      .map(({ reason, cause }) => `false warning ${reason}: ${cause}`);
    this.#tolerance.check(wrong, now);
  }

  #isTrue(problem: PodLockProblem): boolean {
    const pod = must(this.#cluster.pods.get(problem.pod.name));
    const facts: Partial<Record<PodLockProblem['kind'], boolean>> = {
      'invalid-request': pod.orphanedAt !== undefined,
      orphaned: pod.orphanedAt !== undefined,
      'not-processed': pod.rejectedAt !== undefined,
      'holder-missing': pod.isGone,
      'holder-ending': !isActive(pod),
      'job-idle': !this.#cluster.podsOf(pod.workload).some((one) => isActive(one) && mayRun(one)),
    };
    return facts[problem.kind] ?? false;
  }
}

function warningsOf(cluster: ModelCluster): PodLockProblem[] {
  return cluster.problems().filter(({ severity }) => ['warning', 'bad'].includes(severity));
}

/** Does what a user would do in a cluster that has stalled. */
export function carryOutRemedies(cluster: ModelCluster): void {
  if (isQuotaDiagnosed(cluster)) {
    cluster.log('remedy: raise the quota');
    cluster.podQuota = Infinity;
    return;
  }
  const warnings = warningsOf(cluster);
  if (warnings.length === 0) throw new Violation('a lasting state has no diagnosis');
  for (const { reason, cause, remedy } of warnings) {
    cluster.log(`remedy of ${reason}: ${cause}`);
    const commands = remedy
      .flatMap(({ command }) => (command ? [command] : []))
      .filter(([, verb]) => verb !== 'describe' && verb !== 'get');
    for (const command of commands) run(cluster, command);
    if (commands.length === 0 && remedy[0].text.includes('LockFailed')) {
      const described = remedy.find(({ command }) => command?.[1] === 'describe')?.command?.[3];
      must(cluster.pods.get(must(described))).exemptedAt = cluster.now;
    }
  }
}

/** `describe` and `doctor` read the Events of a Job that holds its lock without a Pod. */
function isQuotaDiagnosed(cluster: ModelCluster): boolean {
  return cluster.snapshot().podLocks.locks.some((lock) =>
    idleHolds(lock).some((hold) => {
      const at = cluster.jobs.get(hold.job.name)?.failedCreateAt ?? 0;
      return (
        blockedRetry(lock, hold, { at, message: 'exceeded quota: pods' }, cluster.now) !== undefined
      );
    }),
  );
}

function run(cluster: ModelCluster, command: readonly string[]): void {
  const line = command.join(' ');
  const name = must(command[3]);
  cluster.log(line);
  if (line.startsWith('kubectl delete pod ')) {
    cluster.removePod(must(cluster.pods.get(name)));
  } else if (line.startsWith('kubectl delete job ')) {
    const job = must(cluster.jobs.get(name));
    if (job.isGone) throw new Violation(`the remedy names a Job that is gone: ${line}`);
    if (job.workload.hasFinalizer && !command.includes('--wait=false'))
      throw new Violation(`the remedy hangs on a finalizer: ${line}`);
    job.delete(command.includes('--cascade=foreground') ? 'Foreground' : 'Background', cluster.now);
  } else {
    throw new Error(`the model cannot run ${line}`);
  }
}
