import { confirmationKey, type PodLockProblem } from '../../../diagnosis/pod-locks/kinds.ts';
import { unreleasedHolders, type LocatedProblem } from '../../../diagnosis/pod-locks/problems.ts';
import { unreadyOnLostNodes } from '../../../diagnosis/pod-locks/unready-holders.ts';
import { remedyText } from '../../../diagnosis/problem.ts';
import { podOfEntry } from '../../../protocol/pod-lock/entry.ts';
import { hasPodEntry, problemView } from '../../../inspect/pod-locks.ts';
import type { Snapshot } from '../../../inspect/snapshot.ts';
import { cmd, commandText } from '../../../cli-runtime/output/command-line.ts';
import { counted } from '../../../util/text.ts';
import type { OperatorFinding } from './check-operator.ts';
import type { Finding, ProblemFinding } from './finding.ts';
import {
  gateRemedy,
  operatorProblem,
  podLockSupport,
  type PodLockSupport,
} from './pod-lock-support.ts';

const CHECK = 'pod-locks';

/** What `doctor` has read besides the snapshot. */
export interface PodEvidence {
  /** The `suspectedProblems()` of an earlier snapshot, by their confirmation keys. */
  readonly suspected: ReadonlySet<string | undefined>;
  /** The operator's last error about a Pod, by the Pod's uid. */
  readonly errors: ReadonlyMap<string, string>;
  /** Since when the nodes of unready holders have not been ready, by name. */
  readonly lostNodes?: ReadonlyMap<string, number>;
}

/**
 * Finds the problems of the Pod locks in one namespace. Returns nothing if no Pod uses a lock.
 *
 * @param operator - the finding of `checkOperator()`
 */
export function checkPodLocks(
  namespace: string,
  snapshot: Snapshot,
  operator: OperatorFinding,
  evidence?: PodEvidence,
): Finding[] {
  const { podLocks } = snapshot;
  const { waiting } = podLocks;
  const hasEntries = snapshot.facts.some((one) => one.kind === 'lock' && hasPodEntry(one));
  const problems = evidence ? confirmedProblems(snapshot, evidence) : podLocks.problems();
  // One wrong template may have thousands of Pods.
  const groups = Map.groupBy(
    problems,
    ({ lock, problem }) => `${problem.kind} ${lock?.lease ?? ''}`,
  );
  const findings: Finding[] = [...groups.values()].flatMap(([first, ...others]) =>
    first
      ? problemFinding(first, others.length, operator, evidence?.errors.get(first.problem.pod.uid))
      : [],
  );
  const isExplained = findings.some(({ data }) => data?.operatorRuns !== undefined);
  const support = podLockSupport(operator, namespace);
  const isUnserved = operator.data?.running === false || support.state === 'off';
  if (waiting.length > 0 && isUnserved && !isExplained) {
    const message = `${counted(waiting.length, 'Pod')} cannot start before an operator removes the scheduling gate`;
    findings.push(withOperator(message, undefined, operator, support, { kind: 'not-processed' }));
  }
  const isUsed = hasEntries || podLocks.withoutLease.length > 0;
  if (isUsed && podLocks.failure !== undefined) {
    const message = `Pods use locks here, but not all were checked: ${podLocks.failure}`;
    const remedy = 'run this command again once the API server responds';
    return [...findings, { check: CHECK, level: 'warning', message, remedy }];
  }
  if (hasEntries && podLocks.listed === 'none') {
    const message = 'Pods use locks here, but were not checked, because they cannot be listed';
    const remedy = 'add to a Role: { apiGroups: [""], resources: ["pods"], verbs: ["list"] }';
    return [...findings, { check: CHECK, level: 'info', message, remedy }];
  }
  for (const other of unlistedNamespaces(snapshot)) {
    const message = `Pods in namespace ${other} that hold locks here were not checked: they no longer exist, or cannot be listed`;
    const remedy = `run this as a user with permission to list Pods in all namespaces: ${cmd`leasehold doctor -n ${namespace}`}`;
    findings.push({ check: CHECK, level: 'info', message, remedy });
  }
  if (findings.length === 0 && isUsed) {
    findings.push({ check: CHECK, level: 'good', message: 'no Pod lock has a problem' });
  }
  return [...findings, ...otherNamespaces(snapshot)];
}

function confirmedProblems(
  snapshot: Snapshot,
  { suspected, lostNodes }: PodEvidence,
): LocatedProblem[] {
  const { podLocks, at } = snapshot;
  const lost = lostNodes ? unreadyOnLostNodes(podLocks.locks, lostNodes, at) : [];
  // A lost node explains the other problems of its Pods, and their remedies would not help.
  const lostPods = new Set(lost.map(({ problem }) => problem.pod.uid));
  const others = [
    ...podLocks.problems().filter(({ problem }) => !problem.needsConfirmation),
    ...suspectedProblems(snapshot).filter(({ problem }) => suspected.has(confirmationKey(problem))),
  ];
  return [...lost, ...others.filter(({ problem }) => !lostPods.has(problem.pod.uid))];
}

/** The problems that count only if a second read shows them too. That includes a holder that has only just ended. */
export function suspectedProblems({ podLocks }: Snapshot): LocatedProblem[] {
  const all = [...podLocks.problems(), ...unreleasedHolders(podLocks.locks)].filter(
    ({ problem }) => problem.needsConfirmation,
  );
  return [...new Map(all.map((one) => [confirmationKey(one.problem), one])).values()];
}

/** The namespaces of the holders that an incomplete list of Pods lacks. */
function unlistedNamespaces({ podLocks }: Snapshot): Set<string> {
  const holders = podLocks.locks
    .filter(({ hasAllPods }) => !hasAllPods)
    .flatMap(({ record }) => record?.holders ?? [])
    .flatMap((entry) => podOfEntry(entry) ?? []);
  return new Set(holders.filter(({ uid }) => !podLocks.find(uid)).map((pod) => pod.namespace));
}

/** @param error - the operator's last error about the Pod */
function problemFinding(
  { problem, lock }: LocatedProblem,
  others: number,
  operator: OperatorFinding,
  error: string | undefined,
): ProblemFinding {
  const { kind, pod } = problemView(problem);
  const more = others === 0 ? '' : `. The same applies to ${counted(others, 'more Pod')}`;
  const message = problem.cause + more;
  const data = { kind, lock: lock?.name ?? null, pod, pods: others + 1 };
  const finding = { check: CHECK, level: problem.severity, message, data };
  const remedy = remedyText(problem.remedy, commandText);
  const support = podLockSupport(operator, pod.namespace);
  if (kind === 'not-gated') {
    if (support.state !== 'off') return { ...finding, remedy: gateRemedy(support, remedy) };
    return {
      ...finding,
      message: `${message}. Also, ${support.cause}, so a gate would keep the Pod from starting`,
      remedy: `first ${support.remedy}; then ${remedy}`,
    };
  }
  if (kind !== 'not-processed') return { ...finding, remedy };
  if (error === undefined || operator.data?.running === false || support.state === 'off') {
    return withOperator(message, commandsText(problem), operator, support, data);
  }
  return {
    ...finding,
    message: `${message}. The operator's last error: ${error}`,
    remedy: remedyText([{ text: 'fix that error' }, ...problem.remedy.slice(1)], commandText),
    data: { ...data, operatorRuns: operator.data?.running ?? null },
  };
}

function commandsText({ remedy: [, first, ...rest] }: PodLockProblem): string | undefined {
  return first && remedyText([first, ...rest], commandText);
}

/** Reports that the operator does not do its part, and says why. */
function withOperator(
  message: string,
  lastRemedy: string | undefined,
  operator: OperatorFinding,
  support: PodLockSupport,
  data: Readonly<Record<string, unknown>>,
): ProblemFinding {
  const { cause, remedy } = operatorProblem(operator, support);
  return {
    check: CHECK,
    level: 'bad',
    message: `${message}: ${cause}`,
    remedy: lastRemedy === undefined ? remedy : `${remedy}; ${lastRemedy}`,
    data: { ...data, operatorRuns: operator.data?.running ?? null },
  };
}

/** Points to the namespaces whose locks the Pods of this namespace use. */
function otherNamespaces({ podLocks }: Snapshot): Finding[] {
  const elsewhere = podLocks.unfinished.filter((pod) => pod.lockNamespace !== pod.namespace);
  return [...Map.groupBy(elsewhere, (pod) => pod.lockNamespace)].map(([namespace, pods]) => ({
    check: CHECK,
    level: 'info',
    message: `the locks of ${counted(pods.length, 'Pod')} are in namespace ${namespace}`,
    remedy: `to check these locks: ${cmd`leasehold doctor -n ${namespace}`}`,
  }));
}
