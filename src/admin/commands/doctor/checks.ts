import type { Snapshot } from '../../../inspect/snapshot.ts';
import { readSkippedRuns } from '../../../inspect/job-lock-problems.ts';
import { isLeaseholdError } from '../../../util/errors.ts';
import { checkElections } from './check-elections.ts';
import { checkGuardCache } from './check-guard-cache.ts';
import { jobLockFinding } from './check-job-locks.ts';
import { checkLabels } from './check-labels.ts';
import { checkTtl, checkWrites } from './check-latency.ts';
import { checkLeases } from './check-leases.ts';
import { checkLockServers } from './check-lock-servers.ts';
import { checkLostNodes } from './check-lost-nodes.ts';
import { checkNames } from './check-names.ts';
import { checkPermissions } from './check-permissions.ts';
import { checkPodLocks } from './check-pod-locks.ts';
import { checkReservations } from './check-reservations.ts';
import {
  checkClock,
  checkConfiguration,
  checkIdentity,
  checkNamespace,
  checkSessionOwner,
  checkVersion,
  minorVersion,
} from './check-server.ts';
import { checkSidecars } from './check-sidecars.ts';
import { checkDeadlocks, checkStuck } from './check-stuck.ts';
import { checkTokens } from './check-tokens.ts';
import { checkWorkloads } from './check-workloads.ts';
import { namespaceContext, type DoctorContext, type NamespaceContext } from './context.ts';
import type { Finding } from './finding.ts';

type Findings = Finding | readonly Finding[] | undefined;

interface Check<Context> {
  /** @param reported - the findings of the earlier checks */
  readonly run: (context: Context, reported: readonly Finding[]) => Findings | Promise<Findings>;
  /** If this check is bad, the later ones cannot work. */
  readonly isEssential?: true;
}

/** All checks, in the order of the output. */
export const CHECKS: readonly Check<DoctorContext>[] = [
  { run: ({ cluster, scope }) => checkConfiguration(cluster, scope === undefined) },
  {
    run: async ({ probe }) => {
      const result = await probe();
      return 'check' in result ? result : [checkVersion(result), checkClock(result)];
    },
    isEssential: true,
  },
  { run: ({ cluster }) => checkIdentity(cluster), isEssential: true },
  {
    run: ({ cluster, scope }) => (scope === undefined ? undefined : checkNamespace(cluster)),
    isEssential: true,
  },
  { run: ({ cluster }) => checkSessionOwner(cluster) },
  { run: ({ cluster }) => checkPermissions(cluster) },
  onLeases([
    { run: async ({ leases }) => checkDeadlocks((await leases()).snapshot) },
    inEachNamespace([
      { run: ({ snapshot }) => checkLeases(snapshot) },
      { run: ({ snapshot }) => checkElections(snapshot) },
      { run: ({ snapshot }) => checkNames(snapshot) },
      { run: ({ blockedRetries }) => blockedRetries.map(jobLockFinding) },
      { run: podLocks },
      { run: ({ cluster, snapshot }) => checkLostNodes(cluster.transport, snapshot) },
      {
        run: ({ snapshot, restarts, electionPods }, reported) =>
          checkStuck(snapshot, reported.some(blocksLock), restarts, electionPods),
      },
      { run: ({ snapshot, restarts }) => checkReservations(snapshot, restarts) },
      {
        run: ({ flags, namespace, snapshot }) =>
          checkLockServers({ ...flags, namespace }, snapshot),
      },
    ]),
  ]),
  { run: skippedRuns },
  {
    run: async ({ cluster, scope, operator }) =>
      checkWorkloads(cluster.transport, scope, await operator()),
  },
  {
    run: async ({ cluster, scope, probe }) =>
      checkSidecars(cluster.transport, scope, minorVersion(await probe())),
  },
  { run: ({ cluster, scope }) => checkLabels(cluster.transport, scope) },
  { run: async ({ reads }) => (await reads()).finding },
  { run: ({ cluster, flags, ttl }) => flags.write && checkWrites(cluster, ttl) },
  { run: async ({ ttl, reads }) => checkTtl(ttl, (await reads()).latency) },
  { run: ({ cluster }) => checkTokens(cluster) },
  { run: ({ guard }) => guard() },
  { run: async ({ cluster, guard }) => checkGuardCache(cluster, await guard()) },
  { run: ({ operator }) => operator() },
];

/** Runs checks one after another. */
export async function* runChecks<Context>(
  checks: readonly Check<Context>[],
  context: Context,
  earlier: readonly Finding[] = [],
): AsyncGenerator<Finding> {
  const reported = [...earlier];
  for (const { run, isEssential } of checks) {
    const findings = [(await run(context, reported)) ?? []].flat();
    for (const finding of findings) {
      reported.push(finding);
      yield finding;
    }
    if (isEssential && findings.some(({ level }) => level === 'bad')) return;
  }
}

async function collect(findings: AsyncIterable<Finding>): Promise<Finding[]> {
  const all: Finding[] = [];
  for await (const finding of findings) all.push(finding);
  return all;
}

/** Groups the checks that need the list of Leases. If that cannot be read, one warning replaces them. */
function onLeases(checks: readonly Check<DoctorContext>[]): Check<DoctorContext> {
  return {
    async run(context) {
      try {
        return await collect(runChecks(checks, context));
      } catch (error) {
        if (!isLeaseholdError(error)) throw error;
        return {
          check: 'leases',
          level: 'warning',
          message: `the Leases were not checked: ${error.message}`,
          remedy:
            error.code === 'FORBIDDEN'
              ? 'add that RBAC rule, or run this as a user with permission to list Leases'
              : 'run it again once the API server responds',
        };
      }
    },
  };
}

function inEachNamespace(checks: readonly Check<NamespaceContext>[]): Check<DoctorContext> {
  return {
    async run(context, reported) {
      const { scope, leases } = context;
      const findingsIn = async (namespace: string, snapshot: Snapshot): Promise<Finding[]> => {
        const own = await namespaceContext(context, namespace, snapshot);
        // In a namespace that does not use leasehold, only the Leases of other programs, such as Terraform, are checked.
        if (scope === undefined && isUnused(own)) return checkStuck(snapshot);
        return collect(runChecks(checks, own, reported));
      };
      const { snapshot } = await leases();
      if (scope !== undefined) return findingsIn(scope, snapshot);
      const findings: Finding[] = [];
      for (const [namespace, one] of snapshot.byNamespace()) {
        for (const finding of await findingsIn(namespace, one))
          findings.push(inNamespace(namespace, finding));
      }
      return findings;
    },
  };
}

function isUnused(context: NamespaceContext): boolean {
  const hasLeases = context.snapshot.facts.some(({ kind }) => kind !== 'other');
  return !hasLeases && context.blockedRetries.length === 0 && podLocks(context).length === 0;
}

function podLocks(context: NamespaceContext): Finding[] {
  const { namespace, snapshot, operator, evidence, blockedRetries } = context;
  return checkPodLocks(namespace, snapshot, operator, evidence).filter(
    ({ level }) => level !== 'good' || blockedRetries.length === 0,
  );
}

/** After such a finding, doctor must not say that no lock is stuck. */
function blocksLock({ check, level }: Finding): boolean {
  if (level === 'bad' || check === 'deadlock' || check === 'lost-node') return true;
  return level === 'warning' && (check === 'pod-locks' || check === 'job-locks');
}

async function skippedRuns({ cluster, scope }: DoctorContext): Promise<Finding[]> {
  const problems = await readSkippedRuns(cluster.transport, { namespace: scope });
  return problems.map((problem) => {
    const finding = jobLockFinding(problem);
    return scope === undefined ? inNamespace(problem.workload.namespace, finding) : finding;
  });
}

function inNamespace(namespace: string, finding: Finding): Finding {
  const message = `namespace ${namespace}: ${finding.message}`;
  return { ...finding, message, data: { namespace, ...finding.data } };
}
